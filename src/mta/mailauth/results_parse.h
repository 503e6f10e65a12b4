#pragma once

/* Reads the Authentication-Results that others wrote (RFC 8601 2.2). results_parse.c also
 * implements auth_results_remove() of mta/mailauth/inbound.h. */

#include "base/op.h"

/* Whether the field's value has dmarc=pass or dkim=pass for exactly this domain. */
bool results_show_pass(struct op *op, struct slice value, struct slice domain);
