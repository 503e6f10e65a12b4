#pragma once

/* Logs in users whose mail is still on the old server. The old server checks their passwords. */

#include "users/auth/auth.h"

struct old_server_attempt {
	struct slice name, password;
	struct slice other; /* the user that `name` asks to log in as; empty: itself */

	/* old_server_admit() sets the remaining fields. */
	bool is_decided; /* false: the user lives on this server */
	enum sasl_outcome outcome;
	struct account_id account;
};

/* A successful IMAP, POP3 or ManageSieve login prepares the session's proxy (session/proxy.h). */
MUST_CHECK struct error *old_server_admit(
	struct op *op, const struct sasl_terms *terms, struct old_server_attempt *attempt);
