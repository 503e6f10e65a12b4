#pragma once

/* Hands a session over to another server: after its login, bytes pass unchanged in both directions.
 * They pass only under a lease, which is renewed by calling `may_go_on`. So at most one lease after
 * that function begins to return false, no client gets another reply from the other server. */

#include <openssl/ssl.h>

#include "net/session/session.h"

struct proxy_terms {
	int fd; /* non-blocking, and logged in; the session owns it and `ssl` */
	SSL *ssl;
	/* Bytes already read from the server, still to be sent to the client. */
	struct slice unread;
	struct slice capabilities; /* for the reply to an IMAP login */
	struct slice user;
	bool (*may_go_on)(void *context, struct slice user); /* runs in LANE_STORE */
	void *context;
	uint64_t lease_ms;
	uint64_t idle_ms; /* how often `may_go_on` is called while no data passes */
};

/* Call it in the step that logs in. If session_sign_in succeeds, the proxy starts after that step's
 * output. The strings are copied. */
void session_prepare_proxy(struct session *session, const struct proxy_terms *terms);

/* Returns the terms from session_prepare_proxy, which are valid for the rest of that step, or NULL
 * if this server serves the session. */
const struct proxy_terms *session_proxy(const struct session *session);

/* Keeps the reason for refusing this login, such as the other server's. It is copied; "" forgets
 * it. */
void session_set_refusal(struct session *session, const char *reason);

/* Returns the reason from session_set_refusal and forgets it, or returns `usual` if there is none.
 * It is for the reply to a failed login. */
const char *session_take_refusal(struct session *session, const char *usual);
