#pragma once

/* The Sender Rewriting Scheme. Forwarded mail gets an envelope sender in one of our domains, so
 * that it passes SPF, and bounces to that address find their way back. */

#include "users/directory/account.h"

/* Returns the sender unchanged if it is empty or in one of our domains. `our_domain` is that of the
 * address that forwards; ERR_NOT_FOUND if it is not ours. Its first use creates its key. */
MUST_CHECK struct error *srs_forward(struct op *op, struct accounts *accounts, struct slice sender,
	struct slice our_domain, struct slice *ret_sender);

/* True if the local part has an SRS prefix. */
bool srs_is_address(struct slice address);

/* Signs `text` for one SRS address, so that it can be trusted when a bounce to that address quotes
 * it. */
MUST_CHECK struct error *srs_sign(struct op *op, struct accounts *accounts, struct slice address,
	struct slice text, struct slice *ret_hash);

/* Where mail to an SRS address goes. ERR_NOT_FOUND: it is forged or has expired. ERR_DENIED: its
 * domain is not ours. */
MUST_CHECK struct error *srs_reverse(
	struct op *op, struct accounts *accounts, struct slice address, struct slice *ret_address);
