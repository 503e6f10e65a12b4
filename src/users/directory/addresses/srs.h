#pragma once

/* The Sender Rewriting Scheme. Forwarded mail gets an envelope sender in one of our domains, so
 * that it passes SPF, and bounces to that address find their way back. */

#include "users/directory/account.h"

/* Rewrites an envelope sender. A sender that is empty or in one of our domains is returned
 * unchanged. `our_domain` is the domain of the address that forwards; its SRS key is created on
 * first use. ERR_NOT_FOUND: `our_domain` is not ours. */
MUST_CHECK struct error *srs_forward(struct op *op, struct accounts *accounts, struct slice sender,
	struct slice our_domain, struct slice *ret_sender);

/* True if the local part has an SRS prefix. */
bool srs_is_address(struct slice address);

/* Signs `text` for one SRS address, so that the text can be trusted when a bounce to that address
 * quotes it. */
MUST_CHECK struct error *srs_sign(struct op *op, struct accounts *accounts, struct slice address,
	struct slice text, struct slice *ret_hash);

/* Finds the address that receives mail for an SRS address. ERR_NOT_FOUND: the SRS address is forged
 * or has expired. ERR_DENIED: its domain is not ours. */
MUST_CHECK struct error *srs_reverse(
	struct op *op, struct accounts *accounts, struct slice address, struct slice *ret_address);
