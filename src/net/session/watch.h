#pragma once

/* Subscriptions of sessions to opaque keys, such as account ids. Waking a key gives each subscribed
 * session one `woken` step; several wake-ups may be merged into one. A wake-up carries no data, so
 * the step reads the current state. */

#include "net/session/session.h"

/* Call them from the session's own steps. Subscribing twice is the same as once. */
void session_watch(struct session *session, struct slice key);
void session_unwatch(struct session *session, struct slice key);

/* Returns the keys that have been woken since the last call. They are valid until the session
 * unsubscribes. Call it from the session's own steps, before they read the state. */
size_t session_take_woken(struct arena *arena, struct session *session, struct slice **ret_keys);

/* `listener` is called when a key gets its first subscriber and when it loses its last, in that
 * order for each key. It runs under a shard's lock, so it must be quick and must not call into this
 * module. Set it before any session exists. It may be NULL. */
void watch_listen(
	void (*listener)(void *context, struct slice key, bool is_watched), void *context);

/* Returns the keys that have subscribers, in the arena. Thread-safe. */
void watch_keys(struct arena *arena, struct slice **ret_keys, size_t *ret_count);

/* Thread-safe, and cheap if the key has no subscriber. */
void watch_wake(struct slice key);
