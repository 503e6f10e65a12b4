/* Expunges messages, with one commit for each CHUNK_OF_MESSAGES. */

#include "mail/store/internal.h"

#include "node/clock_guard.h"
#include "base/world.h"
#include "storage/engine/reserve.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/messages/keywords.h"
#include "mail/store/messages/to_vault.h"
#include "mail/store/steps.h"
#include "mail/store/account/mover.h"

struct expunging {
	struct mail_store *store;
	struct mailbox_id mailbox;
	const struct uid_set *uids; /* NULL: all */
	bool only_deleted;
	bool forces_vault;
	bool of_removed_mailbox; /* the mailbox is deleted, and its counters are already zero */
	/* In a deleted mailbox, also expunge messages whose rows are lost. */
	bool without_lost_rows;
	const struct copy_pieces *undone; /* the COPY that is being undone, or NULL */
	uint32_t done_uid;   /* earlier commits have examined the messages up to this one */
	struct uid_set gone; /* the UIDs that this commit expunges */
	uint64_t modseq;
	bool is_complete; /* nothing is left to do */
	bool rows_are_behind;
};

static uint32_t next_position(
	const struct expunging *e, const struct snapshot *snapshot, uint32_t from)
{
	return e->only_deleted ? snapshot_next_deleted(snapshot, from) : from;
}

/* Selects the next chunk of messages to expunge. */
static void choose(struct op *op, struct expunging *e, const struct snapshot *snapshot)
{
	uid_set_init(&e->gone, &op->arena);
	uint64_t count = 0;
	uint32_t first = e->done_uid, last = UINT32_MAX;
	if (e->uids && e->uids->count) {
		first = MAX_OF(first, e->uids->ranges[0].first);
		last = e->uids->ranges[e->uids->count - 1].last;
	}
	for (uint32_t at = next_position(e, snapshot, snapshot_lower_bound(snapshot, first));
		at < snapshot_count(snapshot) && count < BATCH_LIMIT(CHUNK_OF_MESSAGES);
		at = next_position(e, snapshot, at + 1)) {
		struct snapshot_message message = snapshot_at(snapshot, at);
		if (message.uid > last)
			break;
		if (e->uids && !uid_set_contains(e->uids, message.uid))
			continue;
		uid_set_add(&e->gone, message.uid);
		count++;
	}
	e->is_complete = count < BATCH_LIMIT(CHUNK_OF_MESSAGES);
}

static struct expunged_message expunged_of(const struct message *message)
{
	return (struct expunged_message){.uid = message->uid,
		.message = message->id,
		.blob = message->blob_id,
		.internal_date_us = message->internal_date_us,
		.thread_id = message->thread_id,
		.flags = message->flags,
		.keywords = message->keywords};
}

void plan_date_deletions(struct commit_plan *plan)
{
	const uint64_t guarded_us = clock_guarded_us();
	if (clock_is_in_future(guarded_us))
		plan_raise_modseq(plan, guarded_us);
}

static struct error *log_deletion(struct op *op, struct mail_store *store, struct commit_plan *plan,
	struct buf *entry, struct mailbox_id mailbox, const struct expunged_message *expunged,
	size_t count, bool forces_vault)
{
	const struct account_mailbox *row = plan_mailbox(plan, mailbox);
	struct keyword_names slots;
	struct slice scopes[RETENTION_SCOPES];
	bool in_vault = forces_vault || mail_settings.keeps_vault;
	if (!in_vault) {
		retention_scopes(&op->arena, plan_account(plan), plan_state(plan)->address, scopes);
		TRY(legal_hold_find(op, store->engine, scopes, RETENTION_SCOPES, &in_vault));
	}
	TRY(mailbox_keyword_slots(op, row, &slots));

	const bool needs_time = clock_is_in_future(plan_modseq(plan));
	log_entry_deletion(entry, mailbox, row->path, &slots, in_vault, expunged, count,
		needs_time ? MIN_OF(clock_guarded_us(), plan_modseq(plan)) : 0);
	return NULL;
}

/* Expunges from a deleted mailbox, whose messages are no longer in any counter. For a message whose
 * row is lost, only the UID is logged. */
static struct error *delete_removed(struct op *op, struct expunging *e, struct commit_plan *plan,
	const struct snapshot *snapshot, struct buf *entry)
{
	struct message *messages;
	size_t count;
	size_t at = 0;
	size_t gone = 0;
	struct account_mailbox *row = plan_change_mailbox(plan, e->mailbox);
	TRY(e->without_lost_rows ? read_messages(op, e->store, plan_account(plan), plan, e->mailbox,
					   &e->gone, &messages, &count)
				 : read_known(op, e->store, plan, snapshot, &e->gone, &messages,
					   &count, &e->rows_are_behind));
	struct expunged_message *expunged =
		ARENA_ARRAY(&op->arena, struct expunged_message, uid_set_size(&e->gone));
	for (size_t i = 0; i < e->gone.count; i++)
		for (uint64_t uid = e->gone.ranges[i].first; uid <= e->gone.ranges[i].last; uid++) {
			bool is_there = at < count && messages[at].uid == uid;
			expunged[gone++] =
				is_there ? expunged_of(&messages[at])
					 : (struct expunged_message){.uid = (uint32_t)uid};
			at += is_there;
		}
	row->highest_modseq = plan_modseq(plan);
	return log_deletion(op, e->store, plan, entry, e->mailbox, expunged, gone, false);
}

static struct error *delete_messages(struct op *op, struct mail_store *store,
	struct commit_plan *plan, const struct snapshot *snapshot, const struct uid_set *uids,
	bool forces_vault, struct buf *entry, bool *ret_behind)
{
	struct message *messages;
	size_t count;
	struct mailbox_id mailbox = snapshot_mailbox(snapshot);
	TRY(read_known(op, store, plan, snapshot, uids, &messages, &count, ret_behind));
	struct account_mailbox *row = plan_change_mailbox(plan, mailbox);
	struct account_static *state = plan_state(plan);
	struct expunged_message *expunged = ARENA_ARRAY(&op->arena, struct expunged_message, count);
	for (size_t i = 0; i < count; i++) {
		expunged[i] = expunged_of(&messages[i]);
		count_message(row, messages[i].flags, messages[i].size, -1);
		state->used_bytes -= messages[i].size;
		state->used_count--;
	}
	row->highest_modseq = plan_modseq(plan);
	return log_deletion(op, store, plan, entry, mailbox, expunged, count, forces_vault);
}

struct error *plan_deletion(struct op *op, struct mail_store *store, struct commit_plan *plan,
	const struct snapshot *snapshot, const struct uid_set *uids, struct buf *entry)
{
	bool is_behind;
	return delete_messages(op, store, plan, snapshot, uids, false, entry, &is_behind);
}

static struct error *plan_gone(struct op *op, struct expunging *e, struct commit_plan *plan,
	const struct snapshot *snapshot)
{
	struct buf entry = log_entry_begin(&op->arena);
	TRY(e->of_removed_mailbox ? delete_removed(op, e, plan, snapshot, &entry)
				  : delete_messages(op, e->store, plan, snapshot, &e->gone,
					    e->forces_vault, &entry, &e->rows_are_behind));
	e->modseq = plan_modseq(plan);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

static struct error *plan_expunge(struct op *op, struct commit_plan *plan, void *context)
{
	struct expunging *e = context;
	const struct account_mailbox *row = plan_mailbox(plan, e->mailbox);
	struct snapshot *snapshot;
	e->modseq = 0;
	plan_date_deletions(plan);
	if (!row || (row->deleted_modseq != 0) != e->of_removed_mailbox)
		return op_fail(op, ERR_NOT_FOUND, "no such mailbox");
	if (!e->of_removed_mailbox)
		TRY(plan_check_writable(op, plan));
	/* The intent is gone, so there is nothing left to undo. */
	if (e->undone && !uuid_is_nil(e->undone->intent) &&
		!plan_has_intent(plan, e->undone->intent))
		return NULL;
	if (e->undone && ID_EQUAL(e->undone->originals.account, plan_account(plan)))
		TRY(originals_check(op, e->store, plan, &e->undone->originals));
	TRY(plan_snapshot(op, e->store, plan, e->mailbox, &snapshot));
	choose(op, e, snapshot);
	struct error *err = uid_set_is_empty(&e->gone) ? NULL : plan_gone(op, e, plan, snapshot);
	snapshot_unref(snapshot);
	return err;
}

struct error *plan_expunge_step(
	struct op *op, const struct step_scope *scope, struct mail_step *step)
{
	struct expunging e = {
		.store = scope->store, .mailbox = scope->mailbox, .uids = scope->uids};
	struct error *err = plan_expunge(op, scope->plan, &e);
	*scope->rows_are_behind = e.rows_are_behind;
	step->expunged = (struct expunge_result){e.gone, e.modseq};
	return err;
}

/* Adds the expunged UIDs to the result, and frees what the commit has allocated in the arena. */
static void add_result(
	struct op *op, struct expunging *e, struct arena_mark mark, struct expunge_result *result)
{
	struct uid_range gone[CHUNK_OF_MESSAGES];
	const size_t count = e->gone.count;
	memcpy(gone, e->gone.ranges, count * sizeof(*gone));
	arena_release(&op->arena, mark);
	for (size_t i = 0; i < count; i++) {
		uid_set_add_range(&result->expunged, gone[i].first, gone[i].last);
		e->done_uid = gone[i].last;
	}
	result->modseq = e->modseq;
}

static struct error *expunge_all(struct op *op, struct expunging *e, struct account_id account,
	struct expunge_result *result)
{
	do {
		/* This work is recorded in an intent, so it continues after the next start. */
		if (e->store->is_stopping && (e->of_removed_mailbox || e->undone))
			return op_fail(op, ERR_CANCELLED, "the node is stopping");
		if (e->undone && !op_time_left_ns(op))
			return op_fail(op, ERR_TIMEOUT, "it is too late to take the copies back");
		/* A plan must not read another account, whose leader may be waiting for this one.
		 */
		if (e->undone && !ID_EQUAL(e->undone->originals.account, account))
			TRY(originals_check(op, e->store, NULL, &e->undone->originals));
		struct commit_change change = {.plan = plan_expunge, .context = e};
		struct arena_mark mark = arena_mark(&op->arena);
		struct error *err =
			commit_with_repair(op, e->store, account, &change, &e->rows_are_behind);
		/* Rows that cannot be repaired must not block the clean-up of a deleted mailbox for
		 * ever. */
		if (err && err->kind == ERR_CORRUPT && e->rows_are_behind &&
			e->of_removed_mailbox && !e->without_lost_rows) {
			e->without_lost_rows = true;
			err = commit_run(op, e->store->commit, account, &change);
		}
		TRY(err);
		if (!e->modseq)
			break;
		add_result(op, e, mark, result);
		if (!e->is_complete && !e->undone)
			op_report_progress(op, uid_set_size(&result->expunged));
	} while (!e->is_complete);
	return NULL;
}

struct error *mailbox_expunge(struct op *op, struct mail_store *store, struct account_id account,
	struct mailbox_id mailbox, const struct uid_set *uids, bool only_deleted,
	struct expunge_result *ret_result)
{
	USE_DISK_RESERVE(op);
	struct expunging e = {
		.store = store, .mailbox = mailbox, .uids = uids, .only_deleted = only_deleted};
	*ret_result = (struct expunge_result){0};
	uid_set_init(&ret_result->expunged, &op->arena);
	return expunge_all(op, &e, account, ret_result);
}

struct error *mailbox_expunge_to_vault(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids)
{
	USE_DISK_RESERVE(op);
	struct expunging e = {
		.store = store, .mailbox = mailbox, .uids = uids, .forces_vault = true};
	struct expunge_result result = {0};
	uid_set_init(&result.expunged, &op->arena);
	return expunge_all(op, &e, account, &result);
}

struct error *expunge_copies(struct op *op, struct mail_store *store, struct account_id account,
	const struct copy_pieces *pieces)
{
	struct expunging e = {.store = store,
		.mailbox = pieces->target,
		.uids = &pieces->copied,
		.undone = pieces};
	struct expunge_result result = {0};
	uid_set_init(&result.expunged, &op->arena);
	return expunge_all(op, &e, account, &result);
}

struct error *expunge_removed(struct op *op, struct mail_store *store, struct account_id account,
	struct mailbox_id mailbox)
{
	struct expunging e = {.store = store, .mailbox = mailbox, .of_removed_mailbox = true};
	struct expunge_result result = {0};
	uid_set_init(&result.expunged, &op->arena);
	return expunge_all(op, &e, account, &result);
}
