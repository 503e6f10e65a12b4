/* Gives old messages their thread ids, by one commit for each page: see backfill.h. */

#include "mail/store/messages/backfill.h"

#include "mail/store/messages/by_date.h"
#include "mail/store/internal.h"
#include "mail/store/messages/threads.h"

#define PAGE 100
#define PASSES 10

struct filling {
	struct mail_store *store;
	struct account_id account;
	struct backfill *backfill;
	struct mailbox_id mailbox;
	/* The state of the commit being planned. */
	struct uid_set uids;
	struct thread_lookup threads; /* in the order of `uids` */
	size_t assigned;
};

static struct error *plan_page(struct op *op, struct commit_plan *plan, void *context)
{
	struct filling *f = context;
	const struct account_mailbox *mailbox;
	struct message *messages;
	size_t count, at = 0;
	f->assigned = 0;
	TRY(plan_live_mailbox(op, plan, f->mailbox, &mailbox));
	TRY(read_messages(op, f->store, f->account, plan, f->mailbox, &f->uids, &messages, &count));
	/* If a message was expunged or given a thread id meanwhile, the next pass does the rest. */
	for (size_t i = 0; i < count; i++)
		at += uuid_is_nil(messages[i].thread_id);
	if (at != f->threads.count)
		return NULL;
	TRY(plan_threads(op, f->store->engine, plan, &f->threads));
	struct buf entry = log_entry_begin(&op->arena);
	for (size_t i = 0; i < count; i++) {
		const struct thread_candidate *candidate = &f->threads.candidates[i];
		const struct mailbox_message row = {.message_id = messages[i].id.uuid,
			.thread_id = candidate->thread_id,
			.internal_date_us = messages[i].internal_date_us};
		TRY(plan_date_period(op, plan, row.internal_date_us));
		log_entry_thread(&entry, f->mailbox, messages[i].uid, &row, candidate->new_keys);
	}
	f->assigned = count;
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

static struct error *find_keys(struct op *op, const struct filling *f,
	const struct message *message, struct thread_candidate *ret_candidate)
{
	struct message_summary_columns columns;
	struct slice content;
	bool found;
	TRY(summary_find(op, f->store, message, &found, &columns));
	struct message_summary summary = {
		.envelope = columns.envelope, .message_id_hash = columns.name_hash};
	if (found)
		TRY(message_details_find(op, f->store, message, &found, &summary));
	if (!found) {
		struct error *err = message_content(op, f->store, message, 0, UINT64_MAX, &content);
		/* If the content is lost, the keys are taken from the old summary. */
		if (err && err->kind != ERR_CORRUPT && err->kind != ERR_NOT_FOUND)
			return err;
		if (!err)
			TRY(mime_summarise(op, content, &summary));
	}
	thread_candidate_init(&op->arena, message->id, &summary, ret_candidate);
	return NULL;
}

/* Sets *inout_is_done to false if a message is left without a thread id. */
static struct error *fill_page(struct op *op, struct filling *f, const struct snapshot *snapshot,
	uint32_t position, bool *inout_is_done)
{
	struct thread_candidate *candidates =
		ARENA_ARRAY(&op->arena, struct thread_candidate, PAGE);
	struct commit_change change = {.plan = plan_page, .context = f};
	struct uid_set uids = {.arena = &op->arena};
	struct message *messages;
	size_t count, old = 0;
	for (uint32_t end = MIN_OF(position + PAGE, snapshot_count(snapshot)); position < end;)
		uid_set_add(&uids, snapshot_at(snapshot, position++).uid);
	TRY(mailbox_messages(op, f->store, f->account, f->mailbox, &uids, &messages, &count));
	if (f->backfill->pace && !f->backfill->pace(f->backfill->pace_context, count))
		return op_fail(op, ERR_CANCELLED, "the upgrade was stopped");
	uid_set_init(&f->uids, &op->arena);
	for (size_t i = 0; i < count; i++)
		if (uuid_is_nil(messages[i].thread_id)) {
			uid_set_add(&f->uids, messages[i].uid);
			struct arena_mark mark = arena_mark(&op->arena);
			TRY(op_release(
				op, mark, find_keys(op, f, &messages[i], &candidates[old++])));
		}
	if (!old)
		return NULL;
	TRY(thread_lookup_begin(op, f->store->commit, f->account, candidates, old, &f->threads));
	TRY(engine_get_many(
		f->store->engine, op, f->threads.reads, f->threads.read_count, READ_NORMAL));
	TRY(commit_run(op, f->store->commit, f->account, &change));
	f->backfill->assigned += f->assigned;
	*inout_is_done &= f->assigned == old;
	return NULL;
}

static struct error *fill_mailbox(struct op *op, struct filling *f, bool *inout_is_done)
{
	struct snapshot *snapshot;
	struct error *err = NULL;
	TRY(mailbox_snapshot(op, f->store, f->account, f->mailbox, &snapshot));
	struct arena_mark mark = arena_mark(&op->arena);
	for (uint32_t at = 0; at < snapshot_count(snapshot) && !err; at += PAGE)
		err = op_release(op, mark, fill_page(op, f, snapshot, at, inout_is_done));
	snapshot_unref(snapshot);
	return err;
}

struct copy_check {
	uint64_t modseq; /* the log is checked up to here */
	bool is_done;
};

/* Checks the log for messages that were added without a thread id. Copying such a message creates
 * another, possibly in a folder that the backfill has already finished. */
static struct error *check_copies(struct op *op, void *context, const struct log_walk *page)
{
	struct copy_check *check = context;
	for (size_t i = 0; i < page->count; i++) {
		const struct log_row *row = &page->rows[i];
		struct log_reader log = log_entry_read(op, row->row.entry);
		struct log_item item;
		check->is_done &= row->row.previous == check->modseq;
		check->modseq = row->modseq;
		while (row->row.entry.len && log_reader_next(&log, &item))
			check->is_done &=
				item.kind != LOG_APPEND || !uuid_is_nil(item.row.thread_id);
		TRY(log.err);
	}
	return NULL;
}

static struct error *fill_account(struct op *op, struct filling *f, bool *ret_is_done)
{
	struct account_static state;
	struct mailbox_list list;
	TRY(commit_read_state(op, f->store->commit, f->account, &state));
	struct copy_check check = {.modseq = state.modseq, .is_done = true};
	const struct log_taker taker = {PAGE, check_copies, &check, .needs_home = true};
	TRY(mailbox_list(op, f->store, f->account, &list));
	for (size_t i = 0; i < list.count; i++) {
		f->mailbox = list.items[i].id;
		struct error *err = fill_mailbox(op, f, &check.is_done);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	op_require_fresh_reads(op);
	TRY(commit_log_each(op, f->store->commit, f->account, state.modseq, &taker));
	*ret_is_done = check.is_done;
	return NULL;
}

static struct error *plan_done(struct op *op, struct commit_plan *plan, void *context)
{
	if (plan_state(plan)->data_version >= ACCOUNT_DATA_VERSION)
		return NULL;
	plan_state(plan)->data_version = ACCOUNT_DATA_VERSION;
	plan_log(plan, SLICE(""));
	return NULL;
}

struct error *mail_store_backfill(struct op *op, struct mail_store *store,
	struct account_id account, struct backfill *backfill)
{
	struct filling f = {.store = store, .account = account, .backfill = backfill};
	struct commit_change done = {.plan = plan_done};
	for (int pass = 0; pass < PASSES; pass++) {
		bool is_done;
		TRY(fill_account(op, &f, &is_done));
		if (is_done)
			return commit_run(op, store->commit, account, &done);
	}
	return op_fail(op, ERR_UNAVAILABLE,
		"old messages kept moving during %d passes of the upgrade", PASSES);
}
