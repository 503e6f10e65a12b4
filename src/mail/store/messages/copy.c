#include "mail/store/internal.h"

#include "base/clock.h"
#include "node/clock_guard.h"
#include "base/world.h"
#include "mail/store/messages/keywords.h"
#include "storage/engine/reserve.h"
#include "mail/store/folders/uidvalidity.h"
#include "mail/store/steps.h"
#include "mail/store/folders/kept.h"

/* COPY and MOVE within an account, with one commit for each 1,000 messages. Each chunk of a MOVE is
 * atomic. A COPY that fails after some of its commits is undone by copy_undo.c. */

struct copying {
	struct mail_store *store;
	struct mailbox_id from;
	struct mailbox_id to;
	struct uid_set wanted; /* the source UIDs that remain */
	bool is_move;
	bool needs_all;
	struct copy_result *result;
	size_t result_capacity;

	struct copy_pieces pieces; /* for COPY */

	/* The state of the commit being planned. */
	struct message *messages;
	size_t count;
	struct copy_originals originals; /* the originals copied so far, including these messages */
	uint32_t first_uid;
	uint64_t modseq;
	uint32_t uidvalidity;
	bool rows_are_behind;
};

struct error *refuse_incomplete(struct op *op, const struct snapshot *snapshot,
	const struct uid_set *wanted, bool *ret_refused)
{
	uint64_t there = 0;
	for (size_t i = 0; i < wanted->count; i++) {
		const struct uid_range *range = &wanted->ranges[i];
		uint32_t end = range->last == UINT32_MAX
				       ? snapshot_count(snapshot)
				       : snapshot_lower_bound(snapshot, range->last + 1);
		there += end - snapshot_lower_bound(snapshot, range->first);
	}
	*ret_refused = there < uid_set_size(wanted);
	return *ret_refused ? op_fail(op, ERR_NOT_FOUND, "some of the messages no longer exist")
			    : NULL;
}

/* Reads the next chunk: the first messages of `wanted` that exist. */
static struct error *choose(struct op *op, struct copying *c, struct commit_plan *plan)
{
	struct snapshot *snapshot;
	struct uid_set chosen;
	uint64_t count = 0;
	uid_set_init(&chosen, &op->arena);
	TRY(plan_snapshot(op, c->store, plan, c->from, &snapshot));
	/* The first chunk checks all messages. Later chunks check at least their own messages. */
	struct uid_set checked = c->wanted;
	if (c->result->count)
		checked.count = MIN_OF(checked.count, BATCH_LIMIT(CHUNK_OF_MESSAGES) + 1);
	struct error *refusal =
		c->needs_all ? refuse_incomplete(op, snapshot, &checked, &c->result->is_refused)
			     : NULL;
	if (refusal) {
		snapshot_unref(snapshot);
		return refusal;
	}
	c->pieces.is_last = true;
	for (size_t i = 0; i < c->wanted.count && c->pieces.is_last; i++) {
		struct uid_range range = c->wanted.ranges[i];
		uint32_t at = snapshot_lower_bound(snapshot, range.first);
		for (; at < snapshot_count(snapshot); at++) {
			uint32_t uid = snapshot_at(snapshot, at).uid;
			if (uid > range.last)
				break;
			if (count == BATCH_LIMIT(CHUNK_OF_MESSAGES)) {
				c->pieces.is_last = false;
				break;
			}
			uid_set_add(&chosen, uid);
			count++;
		}
	}
	struct error *err = read_known(op, c->store, plan, snapshot, &chosen, &c->messages,
		&c->count, &c->rows_are_behind);
	c->originals = c->pieces.originals;
	if (!err && c->count)
		originals_extend(
			&c->originals, snapshot, c->messages[0].uid, c->messages[c->count - 1].uid);
	snapshot_unref(snapshot);
	return err;
}

static struct keyword_names all_keywords(
	struct op *op, const struct copying *c, const struct keyword_names *slots)
{
	struct keyword_set all = {0};
	for (size_t i = 0; i < c->count; i++)
		for (size_t k = 0; k < ARRAY_SIZE(all.bits); k++)
			all.bits[k] |= c->messages[i].keywords.bits[k];
	return keyword_names_in(&op->arena, slots, &all);
}

static struct error *put_in_target(
	struct op *op, struct copying *c, struct commit_plan *plan, struct buf *entry)
{
	const struct account_mailbox *source = plan_mailbox(plan, c->from);
	struct keyword_names names, slots;
	TRY(mailbox_keyword_slots(op, source, &names));
	const struct keyword_names wanted = all_keywords(op, c, &names);
	TRY(plan_incoming_keywords(op, c->store, plan, c->to, &wanted, &slots));
	struct account_mailbox *row = plan_change_mailbox(plan, c->to);
	keyword_slots_store(&op->arena, &slots, row);
	kept_skip_reserved(&op->arena, row);
	if (UINT32_MAX - row->uidnext < c->count)
		return op_fail(op, ERR_LIMIT, "the mailbox has no UIDs left");
	c->first_uid = row->uidnext;
	c->uidvalidity = row->uidvalidity;
	for (size_t i = 0; i < c->count; i++) {
		struct message message = c->messages[i];
		if (!message.first_uid) {
			message.first_uidvalidity =
				uidvalidity_at_arrival(uidvalidity_history_of(source), message.uid);
			message.first_uid = message.uid;
		}
		message.uid = row->uidnext++;
		message.modseq = plan_modseq(plan);
		message.save_date_us = clock_guarded_us();
		message.keywords = keyword_set_translate(&message.keywords, &names, &slots);
		count_message(row, message.flags, message.size, +1);
		struct mailbox_message stored;
		message_to_row(&op->arena, &message, &stored);
		log_entry_append(entry, c->to, message.uid, row->uidvalidity, &stored, SLICE_NONE);
	}
	row->highest_modseq = plan_modseq(plan);
	return NULL;
}

static void take_from_source(
	struct op *op, struct copying *c, struct commit_plan *plan, struct buf *entry)
{
	struct account_mailbox *row = plan_change_mailbox(plan, c->from);
	struct expunged_message *gone = ARENA_ARRAY(&op->arena, struct expunged_message, c->count);
	for (size_t i = 0; i < c->count; i++) {
		gone[i] = (struct expunged_message){.uid = c->messages[i].uid,
			.message = c->messages[i].id,
			.blob = c->messages[i].blob_id,
			.thread_id = c->messages[i].thread_id,
			.internal_date_us = c->messages[i].internal_date_us};
		count_message(row, c->messages[i].flags, c->messages[i].size, -1);
	}
	row->highest_modseq = plan_modseq(plan);
	log_entry_expunge(entry, c->from, gone, c->count);
}

static uint64_t total_size(const struct copying *c)
{
	uint64_t bytes = 0;
	for (size_t i = 0; i < c->count; i++)
		bytes += c->messages[i].size;
	return bytes;
}

static struct error *plan_chunk(struct op *op, struct commit_plan *plan, void *context)
{
	struct copying *c = context;
	const struct account_mailbox *row;
	c->modseq = 0;
	TRY(plan_live_mailbox(op, plan, c->from, &row));
	TRY(plan_live_mailbox(op, plan, c->to, &row));
	TRY(choose(op, c, plan));
	if (!c->count && uuid_is_nil(c->pieces.intent))
		return NULL;
	struct buf entry = log_entry_begin(&op->arena);
	if (c->count && !c->is_move)
		TRY(plan_take_quota(op, c->store, plan, total_size(c), c->count));
	if (c->count)
		TRY(put_in_target(op, c, plan, &entry));
	if (c->is_move) {
		take_from_source(op, c, plan, &entry);
	} else {
		struct copy_pieces pieces = c->pieces;
		pieces.originals = c->originals;
		plan_pieces(op, c->store, plan, &pieces, c->first_uid, c->count);
	}
	c->modseq = plan_modseq(plan);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

static void list_sources(const struct copying *c, uint32_t uids[CHUNK_OF_MESSAGES])
{
	for (size_t i = 0; i < c->count; i++)
		uids[i] = c->messages[i].uid;
}

static void add_result(struct op *op, struct copying *c, const uint32_t *sources)
{
	struct copy_result *result = c->result;
	size_t all = result->count + c->count;
	if (all >= c->result_capacity) {
		size_t used = result->count * sizeof(uint32_t);
		c->result_capacity = all + result->count + 1;
		result->from = arena_grow(
			&op->arena, result->from, used, c->result_capacity * sizeof(uint32_t));
		result->to = arena_grow(
			&op->arena, result->to, used, c->result_capacity * sizeof(uint32_t));
	}
	for (size_t i = 0; i < c->count; i++) {
		result->from[result->count + i] = sources[i];
		result->to[result->count + i] = c->first_uid + (uint32_t)i;
	}
	result->count = all;
	result->modseq = c->modseq;
	result->uidvalidity = c->uidvalidity;
}

/* Removes the UIDs up to `done`. */
static void drop_done(struct uid_set *wanted, uint32_t done)
{
	for (; wanted->count && wanted->ranges->last <= done; wanted->count--)
		wanted->ranges++;
	if (wanted->count)
		wanted->ranges->first = MAX_OF(wanted->ranges->first, done + 1);
}

static struct error *copy_chunks(struct op *op, struct copying *c, struct account_id account)
{
	const struct uid_set given = c->wanted;
	uid_set_init(&c->wanted, &op->arena);
	uid_set_add_all(&c->wanted, &given);
	do {
		struct commit_change change = {.plan = plan_chunk, .context = c};
		struct arena_mark mark = arena_mark(&op->arena);
		uint32_t sources[CHUNK_OF_MESSAGES];
		TRY(commit_with_repair(op, c->store, account, &change, &c->rows_are_behind));
		if (!c->modseq)
			return NULL;
		list_sources(c, sources);
		arena_release(&op->arena, mark);
		if (c->count) {
			add_result(op, c, sources);
			drop_done(&c->wanted, sources[c->count - 1]);
			uid_set_add_range(&c->pieces.copied, c->first_uid,
				c->first_uid + (uint32_t)c->count - 1);
		}
		c->pieces.originals = c->originals;
		if (!c->is_move)
			pieces_committed(c->store, &c->pieces, change.operation.uuid);
		if (!c->pieces.is_last)
			op_report_progress(op, c->result->count);
	} while (!c->pieces.is_last);
	return NULL;
}

static struct error *copy_whole(struct op *op, struct copying *c, struct account_id account)
{
	c->pieces.originals.account = account;
	count_running_copy(c->store, account, +1);
	struct error *err = copy_chunks(op, c, account);
	if (err) {
		err = pieces_fail(op, c->store, account, &c->pieces, err);
		*c->result = (struct copy_result){.is_refused = c->result->is_refused};
	}
	count_running_copy(c->store, account, -1);
	return err;
}

static struct copying copying_of(struct op *op, struct mail_store *store, struct mailbox_id from,
	const struct uid_set *uids, struct mailbox_id to, struct copy_result *ret_result)
{
	*ret_result = (struct copy_result){0};
	return (struct copying){.store = store,
		.from = from,
		.to = to,
		.wanted = *uids,
		.result = ret_result,
		.pieces = {
			.target = to, .copied = {.arena = &op->arena}, .originals.mailbox = from}};
}

struct error *plan_copy_step(struct op *op, const struct step_scope *scope, struct mail_step *step)
{
	struct copying c =
		copying_of(op, scope->store, scope->mailbox, scope->uids, step->to, &step->copied);
	c.is_move = step->kind == MAIL_MOVE;
	struct error *err = plan_chunk(op, scope->plan, &c);
	*scope->rows_are_behind = c.rows_are_behind;
	if (err || !c.modseq)
		return err;
	uint32_t sources[CHUNK_OF_MESSAGES];
	list_sources(&c, sources);
	add_result(op, &c, sources);
	return NULL;
}

struct error *mailbox_copy(struct op *op, struct mail_store *store, struct account_id account,
	struct mailbox_id from, const struct uid_set *uids, struct mailbox_id to,
	struct copy_result *ret_result)
{
	struct copying c = copying_of(op, store, from, uids, to, ret_result);
	return copy_whole(op, &c, account);
}

struct error *mailbox_copy_all(struct op *op, struct mail_store *store, struct account_id account,
	struct mailbox_id from, const struct uid_set *uids, struct mailbox_id to,
	struct copy_result *ret_result)
{
	struct copying c = copying_of(op, store, from, uids, to, ret_result);
	c.needs_all = true;
	return copy_whole(op, &c, account);
}

struct error *mailbox_move(struct op *op, struct mail_store *store, struct account_id account,
	struct mailbox_id from, const struct uid_set *uids, struct mailbox_id to,
	struct copy_result *ret_result)
{
	USE_DISK_RESERVE(op);
	struct copying c = copying_of(op, store, from, uids, to, ret_result);
	c.is_move = true;
	return copy_chunks(op, &c, account);
}
