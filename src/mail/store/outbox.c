/* Writes, claims and removes the intents of an account's outbox. */

#include "mail/store/outbox.h"

#include "mail/store/content/held_content.h"
#include "mail/store/steps.h"

static void put_entry(struct op *op, const struct mail_store *store, struct commit_plan *plan,
	const struct outbox_entry *entry)
{
	struct buf detail = buf_in(&op->arena);
	buf_append(&detail, ID_SLICE(entry->content));
	buf_append(&detail, uuid_as_slice(&entry->queue_id));
	buf_append(&detail, uuid_as_slice(&store->instance));
	plan_put_intent(plan, entry->id,
		&(struct account_intent){.kind = INTENT_SEND, .detail = buf_as_slice(&detail)});
}

static bool read_entry(struct slice detail, struct outbox_entry *entry, struct uuid *ret_instance)
{
	struct reader reader = reader_of(detail);
	return uuid_from_slice(reader_bytes(&reader, sizeof(struct uuid)), &entry->content.uuid) &&
	       uuid_from_slice(reader_bytes(&reader, sizeof(struct uuid)), &entry->queue_id) &&
	       uuid_from_slice(reader_bytes(&reader, sizeof(struct uuid)), ret_instance);
}

/* The changed rows are added to the log entry by commit_rules.describe. */
static void log_rows(struct op *op, struct commit_plan *plan)
{
	const struct buf entry = log_entry_begin(&op->arena);
	plan_log(plan, buf_as_slice(&entry));
}

void plan_send_step(
	struct op *op, struct mail_store *store, struct commit_plan *plan, struct mail_step *step)
{
	step->is_in_outbox = !plan_has_intent(plan, step->send.id);
	if (!step->is_in_outbox)
		return;
	put_entry(op, store, plan, &step->send);
	log_rows(op, plan);
}

/* Is this entry in the outbox? The content is compared too, because a later mail may have an entry
 * with the same id. */
static bool find_planned(
	struct commit_plan *plan, const struct outbox_entry *entry, struct uuid *ret_queue_id)
{
	const struct head_intent *intent =
		hash_map_find(&plan_head(plan)->intents, uuid_as_slice(&entry->id));
	struct outbox_entry stored;
	struct uuid instance;
	if (!intent || !plan_has_intent(plan, entry->id) ||
		!read_entry(intent->row.detail, &stored, &instance))
		return false;
	*ret_queue_id = stored.queue_id;
	return ID_EQUAL(stored.content, entry->content);
}

struct claim {
	struct mail_store *store;
	struct outbox_entry entry;
	struct uuid before;
};

static struct error *plan_claim(struct op *op, struct commit_plan *plan, void *context)
{
	const struct claim *claim = context;
	struct uuid queue_id;
	if (!find_planned(plan, &claim->entry, &queue_id) || !uuid_equal(queue_id, claim->before))
		return op_fail(op, ERR_NOT_FOUND, "another node has taken the outbox entry");
	put_entry(op, claim->store, plan, &claim->entry);
	log_rows(op, plan);
	return NULL;
}

struct error *outbox_claim(struct op *op, struct mail_store *store, struct account_id account,
	struct outbox_entry *inout_entry)
{
	struct claim claim = {
		.store = store, .entry = *inout_entry, .before = inout_entry->queue_id};
	struct commit_change change = {.plan = plan_claim, .context = &claim};
	claim.entry.queue_id = uuid_v7();
	TRY(commit_run(op, store->commit, account, &change));
	*inout_entry = claim.entry;
	return NULL;
}

struct removal {
	const struct outbox_entry *entries;
	size_t count;
};

static struct error *plan_entries_removed(struct op *op, struct commit_plan *plan, void *context)
{
	const struct removal *removal = context;
	struct uuid queue_id;
	for (size_t i = 0; i < removal->count; i++) {
		if (!find_planned(plan, &removal->entries[i], &queue_id))
			continue;
		plan_remove_intent(plan, removal->entries[i].id);
		log_rows(op, plan);
	}
	return NULL;
}

/* The content is released before the entry is removed, so that a crash leaks no hold. It stays
 * readable for the grace period. */
struct error *outbox_remove(struct op *op, struct mail_store *store, struct account_id account,
	const struct outbox_entry *entries, size_t count)
{
	struct removal removal = {entries, count};
	struct commit_change change = {.plan = plan_entries_removed, .context = &removal};
	struct blob_id *contents = ARENA_ARRAY(&op->arena, struct blob_id, count);
	for (size_t i = 0; i < count; i++)
		contents[i] = entries[i].content;
	TRY(held_contents_release(op, store, contents, count));
	return commit_run(op, store->commit, account, &change);
}

static struct error *look_for_entries(struct op *op, const struct head *head, void *context)
{
	bool *is_empty = context;
	struct hash_cursor cursor = {0};
	void *value;
	*is_empty = true;
	while (hash_map_next(&head->intents, &cursor, NULL, &value))
		*is_empty &= ((const struct head_intent *)value)->row.kind != INTENT_SEND;
	return NULL;
}

struct error *outbox_is_empty(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_is_empty)
{
	return commit_read(op, store->commit, account, look_for_entries, ret_is_empty);
}

void outbox_set_finisher(struct mail_store *store, outbox_finisher finish, void *context)
{
	AUTO_LOCK(&store->outbox_lock);
	store->finish_outbox = finish;
	store->outbox_context = context;
}

struct error *drive_send(struct op *op, struct mail_store *store, struct account_id account,
	struct uuid intent, struct slice detail)
{
	struct outbox_entry entry = {.id = intent};
	struct uuid instance;
	if (!read_entry(detail, &entry, &instance))
		return op_fail(op, ERR_CORRUPT, "an outbox entry is damaged");
	bool may_be_alive = store->engine->is_shared || uuid_equal(instance, store->instance);
	uint64_t now_us = clock_realtime_us(), claimed_us = uuid_made_at_us(entry.queue_id);
	/* A claim far in the future was made by a wrong clock, and must not strand the mail. */
	if (may_be_alive && now_us < claimed_us + OUTBOX_CLAIM_US &&
		claimed_us < now_us + OUTBOX_CLAIM_US)
		return NULL;
	AUTO_LOCK(&store->outbox_lock);
	return store->finish_outbox
		       ? store->finish_outbox(op, store->outbox_context, account, &entry)
		       : op_fail(op, ERR_UNAVAILABLE, "mail in the outbox needs outbound.enabled");
}
