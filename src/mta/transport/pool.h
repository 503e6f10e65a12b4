#pragma once

/* Idle SMTP sessions, kept for further mail. Any thread. */

#include "base/sync.h"
#include "mta/transport/peer.h"

struct peer_pool {
	struct mutex lock;
	struct smtp_peer *idle; /* the most recently used first */
	size_t attempts;        /* the attempts in progress */
};

/* An attempt has one child process at a time, for a policy or for TLS. This closes the idle
 * sessions whose children no longer fit, so that the attempt is never refused a child. */
void pool_begin_attempt(struct peer_pool *pool);
void pool_end_attempt(struct peer_pool *pool);

/* `key` must cover everything that the session was opened with. Returns NULL if no such session is
 * idle. */
struct smtp_peer *pool_take(struct peer_pool *pool, struct slice key);

/* Keeps the session, or closes it. */
void pool_give(struct peer_pool *pool, struct slice key, struct smtp_peer *peer);

/* Closes the sessions that have been idle for `idle_ns`, and the oldest sessions if there are too
 * many. */
void pool_close_idle(struct peer_pool *pool, uint64_t idle_ns);
