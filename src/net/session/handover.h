#pragma once

/* For front ends whose clients log in outside a session, as over HTTP. */

#include "net/peer.h"
#include "net/session/session.h"

struct connection;

/* Makes a session of an open connection, on its reactor's thread. `begun_ns` must precede the check
 * of the client's credentials, so that a revocation since then ends the session. The protocol's
 * `closed` step always runs, so it can free a context that belongs to this session. */
void session_adopt(struct connection *connection, const struct protocol *protocol, void *context,
	uint64_t begun_ns);

/* Runs the `woken` step within a second after this time of the monotonic clock. It replaces an
 * earlier time. Only from the session's own steps. */
void session_wake_at(struct session *session, uint64_t due_ns);

/* Logs and counts a failed login, and returns the delay of the response in milliseconds. `failures`
 * is the number on this connection, this one included. Any thread. */
uint64_t login_failed(const char *protocol, const struct peer_address *peer, struct slice user_name,
	uint64_t failures);

/* The deadline of a command that starts now. */
uint64_t command_deadline_ns(void);
