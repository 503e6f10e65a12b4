/* Plans the commit of an append. For each message, the plan charges the quota, assigns a UID and
 * adds an item to the log entry. The commit layer may plan again after a conflict, so nothing here
 * writes to a store. */

#include "mail/store/messages/append_private.h"

#include "base/random.h"
#include "base/world.h"
#include "mail/model/log_journal.h"
#include "mail/store/folders/kept.h"
#include "mail/store/steps.h"
#include "mail/store/messages/by_date.h"
#include "mail/store/messages/keywords.h"

static struct error *target_of(struct op *op, const struct append_request *request,
	struct commit_plan *plan, struct mailbox_id *ret_mailbox)
{
	if (!ID_IS_NIL(request->mailbox)) {
		*ret_mailbox = request->mailbox;
		return NULL;
	}
	if (!plan_find_path(plan, request->path, ret_mailbox))
		return op_fail(
			op, ERR_NOT_FOUND, "no mailbox " SLICE_FMT, SLICE_ARG(request->path));
	return NULL;
}

/* Plans one message: charges the quota, assigns the UID and adds the log item. */
static struct error *plan_part(struct op *op, const struct append *append, struct commit_plan *plan,
	struct mailbox_id mailbox, const struct keyword_names *slots, size_t index,
	struct buf *entry)
{
	const struct part *part = &append->parts[index];
	const struct append_request *request = part->request;
	if (request->ignores_quota) {
		plan_state(plan)->used_bytes += request->content.len;
		plan_state(plan)->used_count++;
	} else {
		TRY(plan_take_quota(op, append->store, plan, request->content.len, 1));
	}
	plan_next_uid(op, plan, entry, mailbox, request->uid);
	struct account_mailbox *row = plan_change_mailbox(plan, mailbox);
	if (row->uidnext == UINT32_MAX)
		return op_fail(op, ERR_LIMIT, "the mailbox has no UIDs left");
	struct message message = part->message;
	const struct thread_candidate *thread = &append->threads.candidates[index];
	message.thread_id = thread->thread_id;
	TRY(plan_date_period(op, plan, message.internal_date_us));
	message.keywords = keyword_set_of(slots, request->keywords, request->keyword_count);
	message.uid = row->uidnext++;
	if (is_planted(BUG_DOUBLED_UID) && random_below(8) == 0)
		row->uidnext--;
	message.modseq = plan_modseq(plan);
	row->highest_modseq = message.modseq;
	count_message(row, message.flags, message.size, +1);

	struct mailbox_message stored;
	message_to_row(&op->arena, &message, &stored);
	log_entry_append(entry, mailbox, message.uid, row->uidvalidity, &stored, thread->new_keys);
	if (!ID_IS_NIL(request->origin))
		log_journal_origin(entry, mailbox, message.uid, request->origin);
	append->result[index] = (struct append_result){.mailbox = mailbox,
		.thread_id = message.thread_id,
		.message = message.id,
		.blob = message.blob_id,
		.uidvalidity = row->uidvalidity,
		.uid = message.uid,
		.modseq = message.modseq};
	return NULL;
}

/* Expunges the replaced message in the same commit. */
static struct error *plan_replaced(
	struct op *op, const struct append *append, struct commit_plan *plan, struct buf *entry)
{
	struct append_batch *batch = append->batch;
	struct snapshot *snapshot;
	struct snapshot_message message;
	struct uid_set uids;
	const struct account_mailbox *row;
	uint32_t position;
	TRY(plan_live_mailbox(op, plan, batch->replaced_mailbox, &row));
	TRY(plan_snapshot(op, append->store, plan, batch->replaced_mailbox, &snapshot));
	batch->replaced_is_gone =
		!snapshot_find(snapshot, batch->replaced_uid, &position, &message);
	uid_set_init(&uids, &op->arena);
	uid_set_add(&uids, batch->replaced_uid);
	struct error *err =
		batch->replaced_is_gone
			? op_fail(op, ERR_NOT_FOUND, "the message to be replaced no longer exists")
			: plan_deletion(op, append->store, plan, snapshot, &uids, entry);
	snapshot_unref(snapshot);
	return err;
}

static struct keyword_names all_keywords(struct op *op, const struct part *parts, size_t part_count)
{
	struct keyword_names all = {0};
	size_t count = 0;
	for (size_t i = 0; i < part_count; i++)
		count += parts[i].request->keyword_count;
	if (!count)
		return all;
	all.names = ARENA_ARRAY(&op->arena, struct slice, count);
	for (size_t i = 0; i < part_count; i++)
		for (size_t k = 0; k < parts[i].request->keyword_count; k++)
			all.names[all.count++] = parts[i].request->keywords[k];
	return all;
}

/* Plans `count` messages from `first` on, which all go to the mailbox that the first one names. */
static struct error *plan_parts(
	struct op *op, struct commit_plan *plan, struct append *append, size_t first, size_t count)
{
	struct mailbox_id mailbox;
	const struct account_mailbox *before;
	if (append->batch && append->batch->replaced_uid)
		plan_date_deletions(plan);
	TRY(target_of(op, append->parts[first].request, plan, &mailbox));
	TRY(plan_live_mailbox(op, plan, mailbox, &before));
	struct copy_pieces *pieces = append->batch ? append->batch->pieces : NULL;
	const struct keyword_names wanted = all_keywords(op, append->parts + first, count);
	struct keyword_names slots;
	TRY(plan_incoming_keywords(op, append->store, plan, mailbox, &wanted, &slots));
	struct buf entry = log_entry_begin(&op->arena);
	/* Expunge first, so that the freed quota is available to the new messages. */
	if (append->batch && append->batch->replaced_uid)
		TRY(plan_replaced(op, append, plan, &entry));
	for (size_t i = first; i < first + count; i++)
		TRY(plan_part(op, append, plan, mailbox, &slots, i, &entry));
	keyword_slots_store(&op->arena, &slots, plan_change_mailbox(plan, mailbox));
	if (pieces)
		plan_pieces(op, append->store, plan, pieces, append->result[first].uid, count);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *plan_append_step(struct op *op, struct commit_plan *plan, struct append *append,
	size_t index, struct append_result *ret_result)
{
	TRY(plan_parts(op, plan, append, index, 1));
	*ret_result = append->result[index];
	return NULL;
}

static struct error *plan_append(struct op *op, struct commit_plan *plan, void *context)
{
	struct append *append = context;
	bool is_duplicate;
	TRY(append_check_duplicate(op, append, plan, &is_duplicate));
	if (is_duplicate)
		return NULL;
	append->result->was_done_before = false;
	if (append->request->guard)
		TRY(plan_check_document(op, plan, append->request->guard));
	TRY(plan_threads(op, append->store->engine, plan, &append->threads));
	return append->own ? append->own->plan(op, plan, append, append->own->context)
			   : plan_parts(op, plan, append, 0, append->part_count);
}

struct commit_change append_change(
	struct op *op, struct append *append, const struct mutations *staged)
{
	const struct append_request *request = append->request;
	struct commit_change change = {.plan = plan_append,
		.context = append,
		.commits_if_noop = append->own != NULL,
		.once_key = request->once_key,
		.ledger_detail = append_list_content(op, append),
		.content_put_ns = append->begun_ns};
	if (request->shared)
		change.content_put_ns = MIN_OF(change.content_put_ns, request->shared->made_ns);
	if (engine_is_atomic(append->store->engine))
		change.content = staged;
	return change;
}
