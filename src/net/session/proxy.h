#pragma once

/* Hands a session over to another server: after its login, bytes pass unchanged in both directions.
 * They pass only under a lease, which is renewed by asking `may_go_on`. So whoever makes that
 * answer false knows that, one lease later, no client gets another reply from the other server. */

#include <openssl/ssl.h>

#include "net/session/session.h"

struct proxy_terms {
	int fd; /* non-blocking, and logged in; the session owns it and `ssl` */
	SSL *ssl;
	struct slice unread;       /* already received, for the client */
	struct slice capabilities; /* for the reply to an IMAP login */
	struct slice user;
	bool (*may_go_on)(void *context, struct slice user); /* runs in LANE_STORE */
	void *context;
	uint64_t lease_ms;
	uint64_t idle_ms; /* how often it is asked while no data passes */
};

/* Call it in the step that logs in. The proxy starts behind that step's output if session_sign_in
 * succeeds. The texts are copied. */
void session_prepare_proxy(struct session *session, const struct proxy_terms *terms);

/* For the rest of that step. NULL: the session is served here. */
const struct proxy_terms *session_proxy(const struct session *session);

/* Keeps the reason for refusing this login, such as the other server's. It is copied; "" forgets
 * it. */
void session_set_refusal(struct session *session, const char *reason);

/* For the reply to a failed login: that reason, once, or else `usual`. */
const char *session_take_refusal(struct session *session, const char *usual);
