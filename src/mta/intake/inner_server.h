#pragma once

/* An inner server may rewrite a mail and send it back from outbound.networks, where it would be
 * trusted and signed. So a mail that could gain a local author or a signature in that way gets a
 * header field on its way in, and is not trusted when it returns with that field. Any thread. */

#include "mta/local/deliver.h"

#define UNTRUSTED_FIELD "X-Holdfast-Untrusted"

MUST_CHECK struct error *inner_server_needs_field(struct op *op, struct accounts *accounts,
	const struct delivery_mail *mail, bool *ret_needs);

/* For a trusted client's mail that has the field. If it names a local author now, this marks it as
 * junk and as forged. */
MUST_CHECK struct error *inner_server_check_return(
	struct op *op, struct accounts *accounts, struct delivery_mail *mail);
