#pragma once

/* One round of the pusher's work. It waits for stores and for push services. */

#include <stdatomic.h>

#include "users/auth/backend.h"
#include "front/jmap/jmap.h"
#include "front/jmap/push/subscriptions.h"
#include "front/jmap/push/vapid.h"

struct notifier {
	const struct jmap_service *service;
	const struct auth_backend *auth;
	struct engine *engine;
	struct vapid vapid;
	atomic_bool is_stopping;
};

struct notify_round {
	struct account_id user;
	/* The ids (struct uuid) of the subscriptions whose verification codes must be sent. An id
	 * is removed once its code is sent. */
	struct buf unverified;
	bool must_retry;
	uint64_t pause_s; /* the pause that a push service has asked for */
};

void notifier_init(struct notifier *notifier, const struct jmap_service *service,
	const struct auth_backend *auth);
void notifier_done(struct notifier *notifier);

/* As jmap_pusher_subscriptions. */
MUST_CHECK struct error *notifier_subscriptions(struct op *op, struct notifier *notifier,
	struct account_id user, struct subscription **ret_all, size_t *ret_count);

/* Sends each of the user's subscriptions the changes that it has not been sent yet. */
MUST_CHECK struct error *notifier_run(
	struct op *op, struct notifier *notifier, struct notify_round *round);
