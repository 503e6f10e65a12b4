#pragma once

/* Sends the rows that the table `unsent` lists, once every data centre responds: see
 * engine/unsent.h. Every node does this, for the entries of all data centres. */

#include "storage/engine/engine.h"

/* Works for about a second. *ret_is_pending is set if entries remain, as far as this node can
 * see. */
MUST_CHECK struct error *catch_up_once(struct op *op, struct engine *engine, bool *ret_is_pending);
