#pragma once

/* Tries new connections to the filters. */

#include "base/op.h"

/* Tests rspamd's worker, its controller and the controller's password. */
MUST_CHECK struct error *rspamd_probe(struct op *op);

MUST_CHECK struct error *milters_probe(struct op *op);
