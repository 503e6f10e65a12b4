#pragma once

/* An inner server, a list manager or the old server may send a mail back from outbound.networks,
 * where it would be trusted. So the mail gets header fields on its way there, which take that trust
 * away when it returns. A stranger gains nothing by forging such a field. Any thread.
 *
 * STRANGER_FIELD: no user wrote the mail. Closed groups refuse it, and it is not signed for a local
 * author that the other server has put in, except the address that it was sent to. UNTRUSTED_FIELD:
 * the mail could gain a local author or a signature, and is never signed. */

#include "mta/local/deliver.h"

#define UNTRUSTED_FIELD "X-Holdfast-Untrusted"

/* Returns STRANGER_FIELD with its line break, or "" if the mail does not need it. `flags` are
 * those of enum queue_mail_flag. */
const char *inner_server_stranger_field(
	struct op *op, unsigned flags, bool is_from_tenant, struct slice content);

MUST_CHECK struct error *inner_server_needs_field(struct op *op, struct accounts *accounts,
	const struct delivery_mail *mail, bool *ret_needs);

/* Reads STRANGER_FIELD and UNTRUSTED_FIELD in a trusted client's mail. Sets `is_from_stranger`, and
 * marks the mail as junk and as forged if it has a local author that it must not have. */
MUST_CHECK struct error *inner_server_check_return(
	struct op *op, struct accounts *accounts, struct delivery_mail *mail, bool *ret_may_sign);
