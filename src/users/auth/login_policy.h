#pragma once

/* The last check of every login, in every protocol: the limits of its app password, and the
 * administrator's rules. Any thread; it may wait. */

#include "users/auth/backend.h"

/* These values are stored, as the bit positions of user_token.protocols. */
enum login_protocol {
	LOGIN_BY_IMAP,
	LOGIN_BY_POP3,
	LOGIN_BY_SMTP,
	LOGIN_BY_MANAGESIEVE,
	LOGIN_BY_JMAP,
	LOGIN_BY_SELF_SERVICE,
	LOGIN_BY_CONSOLE,
	LOGIN_BY_CALENDAR,
};

/* Each array is in the order of its enum, and ends with NULL. */
extern const char *const login_protocol_names[];
extern const char *const app_password_protocol_names[];
extern const char *const credential_kind_names[];

struct login_facts {
	enum login_protocol protocol;
	const char *client;
	bool is_tls;
	const struct auth_identity *actor; /* the user whose credential was given */
	const struct auth_identity *user;  /* the user whose account is opened; NULL: the actor */
	/* Receives the reason for a refusal, if a user who has the right credential should be told
	 * that reason. May be NULL. */
	const char **ret_reason;
};

/* Both the actor and the user must be allowed. Treat a refusal like a wrong password, apart from
 * its text. */
MUST_CHECK struct error *login_policy_allows(struct op *op, const struct auth_backend *backend,
	struct login_facts facts, bool *ret_allows);

struct session;

struct login_facts login_facts_of(const struct session *session, const struct auth_identity *actor,
	const struct auth_identity *user);
