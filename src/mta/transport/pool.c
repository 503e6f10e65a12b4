/* Idle SMTP sessions, kept for further mail. */

#include "mta/transport/pool.h"

#include "base/clock.h"
#include "base/confined/child.h"
#include "base/shortage.h"
#include "mta/transport/settings.h"

#define IDLE_MAX ((size_t)256)
/* A session is replaced after this time, so that a better host and a new certificate are
 * noticed. */
#define LIFETIME_NS (300 * NS_PER_S)

struct smtp_peer *pool_take(struct peer_pool *pool, struct slice key)
{
	AUTO_LOCK(&pool->lock);
	for (struct smtp_peer **link = &pool->idle; *link; link = &(*link)->next) {
		struct smtp_peer *peer = *link;
		if (slice_equal(slice_of(peer->key, peer->key_length), key)) {
			*link = peer->next;
			peer->is_reused = true;
			return peer;
		}
	}
	return NULL;
}

/* The caller holds the lock. */
static size_t room_for_idle(const struct peer_pool *pool)
{
	if (shortage_of_tasks_ns() || pool->attempts >= children_planned_max)
		return 0;
	return MIN_OF(children_planned_max - pool->attempts, IDLE_MAX);
}

void pool_begin_attempt(struct peer_pool *pool)
{
	mutex_lock(&pool->lock);
	pool->attempts++;
	mutex_unlock(&pool->lock);
	pool_close_idle(pool, UINT64_MAX);
}

void pool_end_attempt(struct peer_pool *pool)
{
	mutex_lock(&pool->lock);
	pool->attempts--;
	mutex_unlock(&pool->lock);
	pool_close_idle(pool, UINT64_MAX);
}

void pool_give(struct peer_pool *pool, struct slice key, struct smtp_peer *peer)
{
	peer->idle_since_ns = clock_monotonic_ns();
	if (!peer->is_broken && !smtp_link_has_input(peer->link) &&
		transport_config.idle_timeout_ms &&
		peer->idle_since_ns - peer->opened_ns < LIFETIME_NS) {
		if (!peer->key) {
			peer->key = COPY_BYTES(heap_alloc(key.len), key.len, key);
			peer->key_length = key.len;
		}
		AUTO_LOCK(&pool->lock);
		peer->next = pool->idle;
		pool->idle = peer;
	} else {
		peer_close(peer);
	}
}

void pool_close_idle(struct peer_pool *pool, uint64_t idle_ns)
{
	mutex_lock(&pool->lock);
	uint64_t now = clock_monotonic_ns();
	struct smtp_peer **link = &pool->idle;
	for (size_t room = room_for_idle(pool);
		room && *link && now - (*link)->idle_since_ns < idle_ns; room--)
		link = &(*link)->next;
	struct smtp_peer *peer = *link;
	*link = NULL;
	mutex_unlock(&pool->lock);
	for (struct smtp_peer *next; peer; peer = next) {
		next = peer->next;
		peer_close(peer);
	}
}
