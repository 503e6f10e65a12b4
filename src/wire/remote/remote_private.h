#pragma once

/* This header is private to wire/remote. */

#include "base/buf.h"
#include "wire/remote/remote.h"
#include "wire/smtp/link.h"

struct remote {
	struct smtp_link *link;
	struct buf input; /* heap; from `used` on it is unread */
	size_t used;
	struct buf capabilities; /* heap */
};

MUST_CHECK struct error *remote_start_tls(
	struct op *op, struct remote *remote, const struct remote_login *login);

/* Reads the greeting, starts TLS if the address requires STARTTLS, and sends the credentials. */
MUST_CHECK struct error *remote_log_in(
	struct op *op, struct remote *remote, const struct remote_login *login);
