#pragma once

#include "base/op.h"

/* Creates the schema that the loaded settings name. If it exists, no privilege is needed. */
MUST_CHECK struct error *schema_create_or_join(struct op *op);
