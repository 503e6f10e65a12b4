#pragma once

/* Notifies push subscriptions. The node that commits a change sends the notification, from memory.
 * A notification that is pending when the node stops is lost, but the next change makes up for it.
 * Any thread. */

#include "users/auth/backend.h"
#include "front/jmap/jmap.h"

/* Borrows the service, whose members must be set, and the backend. */
struct jmap_pusher *jmap_pusher_new(
	const struct jmap_service *service, const struct auth_backend *auth);

/* Ends the pusher's threads. The pusher still accepts changes, and drops them. This function and
 * the next accept NULL. */
void jmap_pusher_stop(struct jmap_pusher *pusher);
void jmap_pusher_free(struct jmap_pusher *pusher);

/* Call this after a commit on this node. It returns quickly. */
void jmap_pusher_account_changed(struct jmap_pusher *pusher, struct account_id account);

/* The public VAPID key in base64url, in the arena. */
MUST_CHECK struct error *jmap_pusher_key(
	struct op *op, struct jmap_pusher *pusher, const char **ret_key);

/* Authenticates a WebSocket ticket, with a secret that all nodes derive from the VAPID key. */
MUST_CHECK struct error *jmap_pusher_sign_ticket(
	struct op *op, struct jmap_pusher *pusher, struct slice ticket, struct slice *ret_mac);

/* Counts a new subscription. Returns false if the user has created too many in this hour. */
MUST_CHECK bool jmap_pusher_admits(struct jmap_pusher *pusher, struct account_id user);

/* Sends the verification code of a new subscription soon. */
void jmap_pusher_verify(
	struct jmap_pusher *pusher, struct account_id user, struct uuid subscription);

struct subscription;

/* Lists the user's subscriptions, and deletes those that have expired or lost their credential. */
MUST_CHECK struct error *jmap_pusher_subscriptions(struct op *op, struct jmap_pusher *pusher,
	struct account_id user, struct subscription **ret_all, size_t *ret_count);
