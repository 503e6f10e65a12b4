#pragma once

/* Reports to the health check which share of incoming mail this server refuses or defers through
 * its own fault. */

#include "base/op.h"

/* Call this once for each mail: with NULL if the mail was accepted, or with the failure that turned
 * it away. A refusal by policy is not counted, nor is a rule's failure that the client has
 * caused. */
void deferrals_count(struct op *op, const struct error *fault);

bool deferrals_is_our_fault(const struct error *fault);
