#pragma once

/* Authentication by SASL (RFC 4422) for all front ends: PLAIN, LOGIN, SCRAM-SHA-256 and
 * SCRAM-SHA-256-PLUS (RFC 5802, 7677, 9266), OAUTHBEARER (RFC 7628) and XOAUTH2. An exchange takes
 * several commands. Each of its steps may wait for the directory or the OpenID provider, so they
 * run in LANE_LOGIN; only a password hash moves on to LANE_AUTH. */

#include "users/auth/backend.h"

struct session;
struct sasl_exchange;

/* The properties of a connection that decide how it may authenticate. */
struct sasl_terms {
	const struct auth_backend *backend;
	bool is_private;              /* TLS or loopback, so plaintext passwords are allowed */
	struct slice channel_binding; /* tls-exporter, or empty */
	struct session *session;      /* records a login as another user; may be NULL */
	bool may_hash;                /* for sasl_login: the caller runs in LANE_AUTH */
};

/* The terms for a client connection in its current state. */
struct sasl_terms sasl_terms_of(const struct auth_backend *backend, struct session *session);

enum sasl_outcome {
	SASL_CONTINUE,   /* send the output, wait for the next input */
	SASL_SIGNED_IN,  /* success; see sasl_account */
	SASL_WRONG,      /* unknown user or wrong password: a failed login */
	SASL_LIMITED,    /* not checked, after too many wrong passwords: a temporary failure */
	SASL_CANCELLED,  /* the client sent "*" */
	SASL_MALFORMED,  /* the input violates the mechanism's syntax */
	SASL_NEEDS_HASH, /* not decided: repeat the call in LANE_AUTH */
};

/* Returns the mechanisms that the terms allow, in order of preference, as a static NULL-terminated
 * array. */
const char *const *sasl_mechanisms(const struct sasl_terms *terms);

/* ERR_INVALID: the mechanism is unknown, or the terms do not allow it. */
MUST_CHECK struct error *sasl_begin(struct op *op, const struct sasl_terms *terms,
	struct slice mechanism, struct sasl_exchange **ret_exchange);
void sasl_free(struct sasl_exchange *exchange);

/* Runs one step of the exchange. Input and output are in base64, as the protocols carry them. An
 * initial response of "=" is an empty response; an empty first input asks for the first challenge.
 * An error means that the store could not be read. The exchange ends with an error, and with any
 * outcome but SASL_CONTINUE and SASL_NEEDS_HASH. */
MUST_CHECK struct error *sasl_step(struct op *op, struct sasl_exchange *exchange,
	struct slice input, struct slice *ret_output, enum sasl_outcome *ret_outcome);

/* Returns the session's account after SASL_SIGNED_IN. If the client gave an authorization identity,
 * the account belongs to that identity. */
struct account_id sasl_account(const struct sasl_exchange *exchange);

/* These two results are for the log, and are valid until sasl_free(). The user name is as the
 * client or its token gave it, and is empty until then. */
struct slice sasl_mechanism(const struct sasl_exchange *exchange);
struct slice sasl_user_name(const struct sasl_exchange *exchange);

/* Logs in with a name and a password outside SASL (POP3 USER and PASS, IMAP LOGIN). The outcome is
 * SASL_SIGNED_IN, SASL_WRONG, SASL_LIMITED or, without terms->may_hash, SASL_NEEDS_HASH. The name
 * may be "user*actor". */
MUST_CHECK struct error *sasl_login(struct op *op, const struct sasl_terms *terms,
	struct slice user_name, struct slice password, struct account_id *ret_account,
	enum sasl_outcome *ret_outcome);
