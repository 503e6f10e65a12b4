#pragma once

/* Tries new connections to the filters. */

#include "base/op.h"

/* Tries the worker, the controller and its password. */
MUST_CHECK struct error *rspamd_probe(struct op *op);

MUST_CHECK struct error *milters_probe(struct op *op);
