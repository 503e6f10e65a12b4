#pragma once

/* Tells health what share of the clients' mail this server turns away through its own fault. */

#include "base/op.h"

/* Call it once for a mail: with NULL if it was accepted, or with the failure that turned it away.
 * A refusal by policy is not counted, nor is a rule's failure that the client has caused. */
void deferrals_count(struct op *op, const struct error *fault);

bool deferrals_is_our_fault(const struct error *fault);
