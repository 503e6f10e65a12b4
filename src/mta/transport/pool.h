#pragma once

/* Idle SMTP sessions, kept for further mail. Any thread. */

#include "base/sync.h"
#include "mta/transport/peer.h"

struct peer_pool {
	struct mutex lock;
	struct smtp_peer *idle; /* the most recently used first */
	size_t attempts;        /* under way */
};

/* An attempt has one child process at a time, for a policy or for TLS. Its beginning closes the
 * idle sessions whose children no longer fit, so that an attempt is never refused one. */
void pool_begin_attempt(struct peer_pool *pool);
void pool_end_attempt(struct peer_pool *pool);

/* `key` must cover everything that the session was opened with. NULL if there is none. */
struct smtp_peer *pool_take(struct peer_pool *pool, struct slice key);

/* Keeps the session, or closes it. */
void pool_give(struct peer_pool *pool, struct slice key, struct smtp_peer *peer);

/* Closes those that have been idle for this long, and the oldest if there are too many. */
void pool_close_idle(struct peer_pool *pool, uint64_t idle_ns);
