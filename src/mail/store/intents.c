/* Finishes the work that an account's intents record: it cleans up deleted mailboxes, undoes
 * copies that were not completed, queues what is left in the outbox, and completes purges. */

#include "mail/store/internal.h"

#include "base/world.h"
#include "storage/engine/reserve.h"

#include "base/random.h"
#include "mail/store/messages/recent.h"

/* The maximum number of deleted mailboxes whose rows one commit removes. */
#define FORGET_BATCH 100
/* After this many consecutive store failures, the remaining intents would only add load. */
#define UNANSWERED_MAX 4

struct open_intent {
	struct uuid id;
	uint8_t kind;
	struct slice detail;
};

struct removal {
	struct mailbox_id mailbox;
	struct uuid intent;
};

struct intent_run {
	struct mail_store *store;
	struct account_id account;
	struct open_intent *intents;
	size_t count;
	struct removal emptied[FORGET_BATCH]; /* waiting for the commit that removes their rows */
	size_t emptied_count;
	struct error *worst;
};

/* ---- Deleted mailboxes ---- */

static struct error *plan_forget(struct op *op, struct commit_plan *plan, void *context)
{
	const struct intent_run *d = context;
	struct buf entry = log_entry_begin(&op->arena);
	bool is_any = false;
	for (size_t i = 0; i < d->emptied_count; i++) {
		const struct removal *removal = &d->emptied[i];
		if (!plan_mailbox(plan, removal->mailbox))
			continue;
		plan_remove_mailbox(plan, removal->mailbox);
		plan_remove_intent(plan, removal->intent);
		log_entry_mailbox(&entry, removal->mailbox);
		is_any = true;
	}
	if (is_any)
		plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

static struct error *forget_emptied(struct op *op, struct intent_run *d)
{
	struct commit_change forget = {.plan = plan_forget, .context = d};
	struct error *err =
		d->emptied_count ? commit_run(op, d->store->commit, d->account, &forget) : NULL;
	d->emptied_count = 0;
	return err;
}

struct error *remove_map(
	struct op *op, struct mail_store *store, struct mailbox_id mailbox, uint64_t marker_version)
{
	struct slice partition = key_id(&op->arena, mailbox.uuid);
	struct engine_rows rows;
	TRY(engine_scan(store->engine, op, &mailbox_map_table, partition, SLICE_NONE, SLICE_NONE,
		SIZE_MAX, false, READ_NORMAL, &rows));
	struct mutations gone = {.arena = &op->arena};
	for (size_t i = 0; i < rows.count; i++)
		mutations_delete(&gone, &mailbox_map_table, partition, rows.rows[i].key,
			rows.rows[i].version + 1);
	if (marker_version)
		recent_marker_remove(&gone, mailbox, marker_version);
	return engine_write(store->engine, op, gone.items, gone.count, DURABLE);
}

/* Expunges a deleted mailbox unless its snapshot is empty. The snapshot is checked first, because a
 * commit that finds nothing to do reloads the whole head. A damaged snapshot is left to the
 * expunge. */
static struct error *expunge_if_any(struct op *op, struct intent_run *d, struct mailbox_id mailbox)
{
	struct snapshot *snapshot;
	struct error *err = mailbox_snapshot(op, d->store, d->account, mailbox, &snapshot);
	if (err && err->kind != ERR_CORRUPT)
		return err;
	bool is_empty = !err && snapshot->is_deleted && !snapshot_count(snapshot);
	if (!err)
		snapshot_unref(snapshot);
	return is_empty ? NULL : expunge_removed(op, d->store, d->account, mailbox);
}

struct history {
	struct mailbox_id mailbox;
	bool was_never_used;
	uint64_t deleted_modseq;
};

static struct error *read_history(struct op *op, const struct head *head, void *context)
{
	struct history *history = context;
	const struct head_mailbox *mailbox = head_mailbox(head, history->mailbox);
	history->was_never_used =
		mailbox && mailbox->row.deleted_modseq && mailbox->row.uidnext == 1;
	history->deleted_modseq = mailbox ? mailbox->row.deleted_modseq : 0;
	return NULL;
}

static struct error *empty_removed(struct op *op, struct intent_run *d, struct removal removal)
{
	struct history history = {.mailbox = removal.mailbox};
	TRY(commit_read_cached(op, d->store->commit, d->account, read_history, &history));
	struct error *err = history.was_never_used ? NULL : expunge_if_any(op, d, removal.mailbox);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	TRY(remove_map(op, d->store, removal.mailbox,
		history.was_never_used ? 0 : history.deleted_modseq));
	d->emptied[d->emptied_count++] = removal;
	return d->emptied_count == BATCH_LIMIT(FORGET_BATCH) ? forget_emptied(op, d) : NULL;
}

/* ---- All intents of an account ---- */

/* Copies the head's open intents. A node outside the account's home runs them too, because a node
 * of the same data centre may have left them unfinished. */
static struct error *copy_intents(struct op *op, const struct head *head, void *context)
{
	struct intent_run *d = context;
	void *value;
	struct hash_cursor cursor = {0};
	d->count = 0;
	if (head->is_copy)
		return NULL;
	d->intents = ARENA_ARRAY(&op->arena, struct open_intent, head->intents.count + 1);
	while (hash_map_next(&head->intents, &cursor, NULL, &value)) {
		struct head_intent *intent = value;
		d->intents[d->count++] = (struct open_intent){.id = intent->operation_id,
			.kind = intent->row.kind,
			.detail = arena_dup(&op->arena, intent->row.detail)};
	}
	return NULL;
}

static struct error *drive_intent(
	struct op *op, struct intent_run *d, const struct open_intent *intent)
{
	struct removal removal = {.intent = intent->id};
	struct reader reader = reader_of(intent->detail);
	if (!uuid_from_slice(reader_bytes(&reader, sizeof(struct uuid)), &removal.mailbox.uuid))
		return op_fail(op, ERR_CORRUPT, "an intent does not name its mailbox");
	switch ((enum intent_kind)intent->kind) {
	case INTENT_REMOVE_MAILBOX:
		return empty_removed(op, d, removal);
	case INTENT_UNDO_COPY:
		return undo_copy(op, d->store, d->account, intent->id, removal.mailbox, &reader);
	case INTENT_SEND:
		return drive_send(op, d->store, d->account, intent->id, intent->detail);
	case INTENT_PURGE:
		if (!d->store->repair)
			return op_fail(op, ERR_UNAVAILABLE, "this program cannot finish a purge");
		return d->store->repair->finish_purge(
			op, d->store, d->account, intent->id, intent->detail);
	}
	return op_fail(op, ERR_CORRUPT, "an intent of unknown kind %u", intent->kind);
}

/* Keeps the first error that leaves work to do, and reports the others. ERR_NOT_FOUND has the
 * lowest priority, because it means that the intent is finished. */
static void note_result(struct op *op, struct intent_run *d, struct error *err)
{
	struct error *other = err;
	if (err && (!d->worst || (d->worst->kind == ERR_NOT_FOUND && err->kind != ERR_NOT_FOUND))) {
		other = d->worst;
		d->worst = err;
	}
	report_step(op, "intents", other);
}

static bool is_unanswered(const struct error *err)
{
	return err && (err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT ||
			      err->kind == ERR_UNCERTAIN);
}

struct error *drive_intents(struct op *op, struct mail_store *store, struct account_id account)
{
	USE_DISK_RESERVE(op);
	struct intent_run d = {.store = store, .account = account};
	TRY(commit_read(op, store->commit, account, copy_intents, &d));
	/* With many intents the map is written early. Otherwise each snapshot would read all the
	 * log since the last map. */
	if (d.count >= BATCH_LIMIT(FORGET_BATCH))
		commit_request_map_write(store->commit, account);
	/* Begin at a random intent, so that intents that keep failing do not always block the same
	 * ones. */
	size_t first = d.count ? random_below(d.count) : 0, unanswered = 0;
	for (size_t i = 0; i < d.count && unanswered < UNANSWERED_MAX; i++) {
		if (store->is_stopping)
			return op_fail(op, ERR_CANCELLED, "the node is stopping");
		struct arena_mark mark = arena_mark(&op->arena);
		struct error *err = op_release(
			op, mark, drive_intent(op, &d, &d.intents[(first + i) % d.count]));
		unanswered = is_unanswered(err) ? unanswered + 1 : 0;
		note_result(op, &d, err);
	}
	if (!store->is_stopping)
		note_result(op, &d, forget_emptied(op, &d));
	return d.worst;
}

struct error *mailbox_finish_deletions(
	struct op *op, struct mail_store *store, struct account_id account)
{
	struct intent_run d = {.store = store, .account = account};
	struct error *err = commit_read(op, store->commit, account, copy_intents, &d);
	for (size_t i = 0; i < d.count && (!err || err->kind == ERR_NOT_FOUND); i++)
		if (d.intents[i].kind == INTENT_REMOVE_MAILBOX)
			err = drive_intent(op, &d, &d.intents[i]);
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

struct error *finish_intents(struct op *op, void *store, struct account_id account)
{
	struct error *err = drive_intents(op, store, account);
	report_step(op, "intents", err);
	/* ERR_NOT_FOUND means that nothing is left to do. */
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}
