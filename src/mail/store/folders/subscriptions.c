/* Lists and changes an account's subscriptions. */

#include "mail/store/internal.h"

#include <stdlib.h>

#include "base/sort.h"
#include "storage/engine/reserve.h"
#include "mail/store/account/mover.h"

struct names {
	struct slice *items;
	size_t count;
};

static struct error *list_names(struct op *op, const struct head *head, void *context)
{
	struct names *names = context;
	names->count = 0;
	names->items = ARENA_ARRAY(&op->arena, struct slice,
		head->subscriptions.count ? head->subscriptions.count : 1);
	struct hash_cursor cursor = {0};
	struct slice name;
	while (hash_map_next(&head->subscriptions, &cursor, &name, NULL))
		names->items[names->count++] = arena_dup(&op->arena, name);
	return NULL;
}

struct error *mailbox_subscriptions(struct op *op, struct mail_store *store,
	struct account_id account, struct slice **ret_names, size_t *ret_count)
{
	struct names names;
	TRY(commit_read(op, store->commit, account, list_names, &names));
	qsort(names.items, names.count, sizeof(*names.items), sort_by_slice);
	*ret_names = names.items;
	*ret_count = names.count;
	return NULL;
}

struct subscription {
	struct slice path;
	bool subscribed;
};

static struct error *plan_subscription(struct op *op, struct commit_plan *plan, void *context)
{
	struct subscription *subscription = context;
	TRY(plan_check_writable(op, plan));
	if (plan_is_subscribed(plan, subscription->path) == subscription->subscribed)
		return NULL;
	if (subscription->subscribed && plan_head(plan)->subscriptions.count >= MAILBOXES_MAX)
		return op_fail(op, ERR_LIMIT, "at most %d subscriptions", MAILBOXES_MAX);
	plan_subscribe(plan, subscription->path, subscription->subscribed);
	struct buf entry = log_entry_begin(&op->arena);
	log_entry_mailbox(&entry, (struct mailbox_id){0});
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *mailbox_subscribe(struct op *op, struct mail_store *store, struct account_id account,
	struct slice path, bool subscribed)
{
	struct subscription subscription = {
		.path = canonical_path(op, path), .subscribed = subscribed};
	struct commit_change change = {
		.plan = plan_subscription, .context = &subscription, .commits_if_noop = true};
	TRY(check_path(op, subscription.path));
	return commit_run(op, store->commit, account, &change);
}
