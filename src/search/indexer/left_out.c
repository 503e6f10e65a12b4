/* Handles messages that cannot be indexed: reports them, and retries them on request. */

#include "search/indexer/search_private.h"

#include "base/log.h"
#include "base/metric.h"
#include "mail/store/store.h"

METRIC_COUNTER(refusals, "index_refused_total",
	"Messages that cannot be indexed, which searches must scan");

void search_keep(struct search *search, struct search_keeper keeper)
{
	if (search)
		search->keeper = keeper;
}

struct error *report_left_out(struct op *op, const struct search_keeper *keeper,
	const struct search_subject *subject, unsigned attempts, const char *reason)
{
	return keeper && keeper->put ? keeper->put(op, keeper->context, subject, attempts, reason)
				     : NULL;
}

static struct error *leave_out(
	struct op *op, const struct adding *adding, size_t i, const struct error *why)
{
	struct index_add *add = &adding->adds[i];
	const struct search_subject subject = {adding->account, add->place.mailbox, add->place.uid};
	bool is_old = adding->is_old && adding->is_old[i];
	if (!is_old) {
		TRY(report_left_out(op, adding->keeper, &subject, 1, error_chain(&op->arena, why)));
		log_warn(op, "index-refused", FIELD_ID("account", op, adding->account.uuid),
			FIELD_ID("message", op, add->message.uuid), FIELD_ERROR(op, why));
		metric_add(&refusals, 1);
	}
	*add = (struct index_add){.place = add->place, .replaces = add->replaces};
	return NULL;
}

/* Adds each message alone, to find those that are rejected. These batches do not change the
 * coverage. */
static struct error *leave_out_refused(
	struct op *op, const struct adding *adding, const struct index_batch *batch)
{
	for (size_t i = 0; i < adding->count; i++) {
		const struct index_batch alone = {.expected_cursor = batch->expected_cursor,
			.expected_id = batch->expected_id,
			.added = &adding->adds[i],
			.added_count = 1};
		struct error *err = index_apply(adding->index, op, adding->account, &alone);
		if (err && err->kind != ERR_INVALID)
			return err;
		if (err)
			TRY(leave_out(op, adding, i, err));
	}
	return NULL;
}

struct error *apply_or_leave_out(
	struct op *op, const struct adding *adding, const struct index_batch *batch)
{
	struct index_batch all = *batch;
	all.added = adding->adds;
	all.added_count = adding->count;
	struct error *err = index_apply(adding->index, op, adding->account, &all);
	if (!err || err->kind != ERR_INVALID)
		return err;
	TRY(leave_out_refused(op, adding, batch));
	return index_apply(adding->index, op, adding->account, &all);
}

/* ---- Retrying ---- */

static struct error *is_gone(
	struct op *op, struct search *search, const struct search_subject *subject, bool *ret_gone)
{
	struct snapshot *snapshot;
	struct snapshot_message message;
	uint32_t position;
	struct error *err =
		mailbox_snapshot(op, search->store, subject->account, subject->mailbox, &snapshot);
	*ret_gone = err && err->kind == ERR_NOT_FOUND;
	if (err)
		return *ret_gone ? NULL : err;
	*ret_gone = snapshot_is_deleted(snapshot) ||
		    !snapshot_find(snapshot, subject->uid, &position, &message);
	snapshot_unref(snapshot);
	return NULL;
}

enum knowledge { NOT_THERE, NOT_KNOWN, KNOWN };

static struct error *look_up(struct op *op, struct index *index,
	const struct search_subject *subject, enum knowledge *ret_knowledge)
{
	struct index_entry *entries;
	size_t count;
	TRY(index_list(
		index, op, subject->account, subject->mailbox, subject->uid, 1, &entries, &count));
	bool is_there = count && entries[0].uid == subject->uid;
	*ret_knowledge = !is_there ? NOT_THERE : ID_IS_NIL(entries[0].message) ? NOT_KNOWN : KNOWN;
	return NULL;
}

/* Checks the staging index too: a rebuild may have left the message out, and will replace the live
 * index. */
static struct error *is_known(
	struct op *op, struct search *search, const struct search_subject *subject, bool *ret_known)
{
	enum knowledge beside, now;
	TRY(look_up(op, index_beside(search->index), subject, &beside));
	TRY(look_up(op, search->index, subject, &now));
	*ret_known = now == KNOWN && beside != NOT_KNOWN;
	return NULL;
}

static struct error *is_up_to_date(
	struct op *op, struct search *search, struct account_id account, bool *ret_up_to_date)
{
	bool is_due;
	TRY(catch_up_is_due(op, search->store, search->index, account, &is_due));
	*ret_up_to_date = !is_due;
	return NULL;
}

struct error *search_is_settled(struct op *op, struct search *search,
	const struct search_subject *subject, bool *ret_settled)
{
	bool is_message = !ID_IS_NIL(subject->mailbox);
	/* If each node has its own index, the dead letter may concern another node's, so this
	 * node's index proves nothing. */
	bool is_only_index =
		search_is_shared(search) || !mail_store_engine(search->store)->is_shared;
	*ret_settled = false;
	if (is_only_index && is_message)
		TRY(is_known(op, search, subject, ret_settled));
	else if (is_only_index)
		TRY(is_up_to_date(op, search, subject->account, ret_settled));
	return *ret_settled || !is_message ? NULL : is_gone(op, search, subject, ret_settled);
}

/* Copies the reason to the heap, because the caller's arena may be released. */
static struct error *note_reason(struct op *op, void *context, const struct search_subject *subject,
	unsigned attempts, const char *reason)
{
	struct buf *noted = context;
	noted->len = 0;
	buf_append(noted, slice_from_cstr(reason));
	return NULL;
}

static struct error *take_left_out(struct op *op, struct search *search,
	const struct search_subject *subject, const char **ret_reason)
{
	struct buf noted = buf_heap();
	const struct search_keeper keeper = {note_reason, &noted};
	struct error *err = verify_left_out(op, search, subject, &keeper);
	if (noted.len)
		*ret_reason = arena_cstr(&op->arena, buf_as_slice(&noted));
	buf_done(&noted);
	return err;
}

static struct error *index_again(struct op *op, struct search *search,
	const struct search_subject *subject, const char **ret_reason)
{
	bool is_settled;
	/* Index the account's other changes first. */
	TRY(search_catch_up(op, search, subject->account));
	if (ID_IS_NIL(subject->mailbox))
		return NULL;
	TRY(take_left_out(op, search, subject, ret_reason));
	TRY(is_known(op, search, subject, &is_settled));
	if (!is_settled)
		TRY(is_gone(op, search, subject, &is_settled));
	if (!is_settled && !*ret_reason)
		*ret_reason = "its row cannot be read";
	return NULL;
}

struct error *search_try_again(struct op *op, struct search *search,
	const struct search_subject *subject, const char **ret_reason)
{
	*ret_reason = NULL;
	struct error *err = index_again(op, search, subject, ret_reason);
	if (err && error_is_outage(err))
		return err;
	if (err && err->kind != ERR_NOT_FOUND)
		*ret_reason = error_chain(&op->arena, err);
	return NULL;
}
