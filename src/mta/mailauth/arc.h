#pragma once

/* Validates the ARC chain of a message (RFC 8617 5.2). */

#include "mta/mailauth/canonical.h"
#include "mta/mailauth/result.h"
#include "wire/dns/dns.h"

struct arc_result arc_verify(
	struct op *op, struct resolver *resolver, struct split_message *message);

/* Returns whether a sealer recorded that the mail was authenticated for `domain`, and that sealer
 * and all later ones are in `trusted`, a list separated by commas. arc->result is not checked. */
bool arc_vouches_for(
	struct op *op, const struct arc_result *arc, struct slice trusted, struct slice domain);
