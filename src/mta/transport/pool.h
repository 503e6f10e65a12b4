#pragma once

/* Idle SMTP sessions, kept for further mail. Any thread. */

#include "base/sync.h"
#include "mta/transport/peer.h"

struct peer_pool {
	struct mutex lock;
	struct smtp_peer *idle; /* the most recently used first */
};

/* `key` must cover everything that the session was opened with. NULL if there is none. */
struct smtp_peer *pool_take(struct peer_pool *pool, struct slice key);

/* Keeps the session, or closes it. */
void pool_give(struct peer_pool *pool, struct slice key, struct smtp_peer *peer);

void pool_close_idle(struct peer_pool *pool, uint64_t idle_ns);
