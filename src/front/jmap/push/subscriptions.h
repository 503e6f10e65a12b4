#pragma once

/* Stores push subscriptions. Results are in the operation's arena. */

#include "storage/engine/engine.h"
#include "storage/schema/push.h"

struct subscription {
	struct account_id user;
	struct uuid id;
	struct push_subscription row;
	struct push_sent sent;
	uint64_t version, sent_version; /* 0: the row is not stored */
};

MUST_CHECK struct error *subscriptions_read(struct op *op, struct engine *engine,
	struct account_id user, struct subscription **ret_all, size_t *ret_count);

/* These two functions write one row each. Neither brings back a subscription that was deleted
 * meanwhile. */
MUST_CHECK struct error *subscription_save(
	struct op *op, struct engine *engine, struct subscription *subscription);
MUST_CHECK struct error *subscription_save_sent(struct op *op, struct engine *engine,
	struct subscription *subscription, struct slice states);

MUST_CHECK struct error *subscription_delete(
	struct op *op, struct engine *engine, const struct subscription *subscription);

/* Appends the struct account_id of each user who has subscriptions. It walks the table. */
MUST_CHECK struct error *subscriptions_list_users(
	struct op *op, struct engine *engine, struct buf *users);
