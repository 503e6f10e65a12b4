#pragma once

/* Tries new connections to rspamd's worker and controller, and the controller's password. */

#include "base/op.h"

MUST_CHECK struct error *rspamd_probe(struct op *op);
