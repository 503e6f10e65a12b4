/* Adds, changes and expires the records of an account's submissions. */

#include "mta/tracking/records.h"

#include "base/clock.h"
#include "base/log.h"
#include "mta/queue/manage.h"

#define DAY_US (86400 * US_PER_S)
#define FINISHED_KEPT_US (7 * DAY_US)
/* An unfinished record is kept for longer than the largest queue.lifetime. */
#define UNFINISHED_KEPT_US (101 * DAY_US)
/* The records are in the account's head, so their size is limited. Above USUAL_BYTES_MAX, finished
 * records expire early. */
#define USUAL_BYTES_MAX KIB(128)
#define BYTES_MAX KIB(4096)

static struct collection_name name_of(struct mail_store *store, struct account_id account)
{
	return (struct collection_name){store, account, SUBMISSIONS_DOCUMENT, .wants_rows = true};
}

static struct error *not_found(struct op *op)
{
	return op_fail(op, ERR_NOT_FOUND, "there is no such submission");
}

static struct error *find(struct op *op, const struct collection *all, struct uuid id,
	struct submission_record *ret_record)
{
	const struct collection_item *item = collection_find(all, id);
	return item ? submission_record_decode(op, item, ret_record) : not_found(op);
}

static struct error *read_one(struct op *op, struct collection_name name, struct uuid id,
	struct submission_record *ret_record)
{
	struct collection all;
	TRY(collection_read(op, name, DOCUMENT_CURRENT, &all));
	return find(op, &all, id, ret_record);
}

struct error *submission_get(struct op *op, struct mail_store *store, struct account_id account,
	struct uuid id, struct submission_record *ret_record)
{
	TRY(read_one(op, name_of(store, account), id, ret_record));
	return ret_record->is_destroyed ? not_found(op) : NULL;
}

struct error *submissions_read(struct op *op, struct mail_store *store, struct account_id account,
	struct submission_list *ret_list)
{
	struct collection all;
	TRY(collection_read(op, name_of(store, account), DOCUMENT_CURRENT, &all));
	*ret_list = (struct submission_list){
		.items = ARENA_ARRAY(&op->arena, struct submission_record, all.count + 1),
		.version = all.version,
		.journal = all.journal};
	for (size_t i = 0; i < all.count; i++)
		if (!all.items[i].is_hidden)
			TRY(submission_record_decode(
				op, &all.items[i], &ret_list->items[ret_list->count++]));
	return NULL;
}

/* ---- Changing one record ---- */

typedef struct error *(*record_editor)(
	struct op *op, struct submission_record *record, const void *argument);

struct change {
	struct uuid id;
	record_editor edit;
	const void *argument;
	struct submission_record record; /* the record after the edit */
};

static struct error *apply(struct op *op, struct collection *all, void *context)
{
	struct change *change = context;
	struct submission_record *record = &change->record;
	TRY(find(op, all, change->id, record));
	struct slice before = collection_find(all, change->id)->value;
	TRY(change->edit(op, record, change->argument));
	if (slice_equal(before, submission_record_encode(&op->arena, record).value))
		return NULL;
	record->changed_us = clock_realtime_us();
	if (record->is_destroyed && record->undo != UNDO_CANCELLED)
		collection_remove(all, change->id);
	else
		collection_put(&op->arena, all, submission_record_encode(&op->arena, record));
	return NULL;
}

static struct error *cancel(struct op *op, struct submission_record *record, const void *argument)
{
	if (record->is_destroyed)
		return not_found(op);
	if (record->undo == UNDO_FINAL)
		return op_fail(op, ERR_DENIED, "the message has been released for delivery");
	record->undo = UNDO_CANCELLED;
	record->is_accepted = true;
	return NULL;
}

/* A flush does not send delayed mail early. It makes the queue look at the record now. */
static struct error *wake_queue(struct op *op, struct queue *queue, struct uuid id)
{
	struct queue_history history;
	TRY(queue_history(op, queue, id, &history));
	for (size_t i = 0; i < history.mail_count; i++) {
		uint64_t recipients;
		struct error *err = queue_change(op, queue, QUEUE_FLUSH,
			&(struct queue_filter){.id = history.mails[i]},
			&(struct queue_page){.limit = 1}, &recipients);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

struct error *submission_cancel(struct op *op, struct mail_store *store, struct queue *queue,
	struct account_id account, struct uuid id)
{
	TRY(collection_edit(
		op, name_of(store, account), apply, &(struct change){.id = id, .edit = cancel}));
	struct error *err = queue ? wake_queue(op, queue, id) : NULL;
	if (err)
		log_warn(op, "submission-still-queued", FIELD_ID("mail", op, id),
			FIELD_ERROR(op, err));
	return NULL;
}

static struct error *destroy(struct op *op, struct submission_record *record, const void *argument)
{
	if (record->is_destroyed)
		return not_found(op);
	record->is_destroyed = true;
	return NULL;
}

struct error *submission_destroy(
	struct op *op, struct mail_store *store, struct account_id account, struct uuid id)
{
	return collection_edit(
		op, name_of(store, account), apply, &(struct change){.id = id, .edit = destroy});
}

/* ---- Adding ---- */

/* Does the queue still need the record? The stored outcomes decide, because a cancellation is not
 * finished until the queue has dropped the mail. */
static bool is_unfinished(const struct submission_record *record)
{
	if (!record->is_confirmed)
		return record->is_accepted || clock_realtime_us() < record->send_at_us + DAY_US;
	for (size_t i = 0; i < record->recipient_count; i++)
		for (size_t k = 0; k < record->recipients[i].target_count; k++)
			if (record->recipients[i].targets[k].outcome == SUBMISSION_QUEUED)
				return true;
	return false;
}

static bool has_expired(const struct submission_record *record, bool needs_room)
{
	uint64_t now_us = clock_realtime_us();
	if (is_unfinished(record))
		return now_us > record->send_at_us + UNFINISHED_KEPT_US;
	/* A cancelled record never expires early, because a restored or inherited queue may have
	 * its mail again. */
	if (record->undo == UNDO_CANCELLED)
		return now_us > record->send_at_us + FINISHED_KEPT_US;
	return needs_room || now_us > record->changed_us + FINISHED_KEPT_US;
}

static struct error *add(struct op *op, struct collection *all, void *context)
{
	const struct collection_item *item = context;
	size_t bytes = item->value.len, kept = 0;
	for (size_t i = 0; i < all->count; i++)
		bytes += all->items[i].value.len;
	for (size_t i = 0; i < all->count; i++) {
		struct submission_record record;
		TRY(submission_record_decode(op, &all->items[i], &record));
		if (has_expired(&record, bytes > USUAL_BYTES_MAX))
			bytes -= all->items[i].value.len;
		else
			all->items[kept++] = all->items[i];
	}
	all->count = kept;
	if (kept && bytes > BYTES_MAX)
		return op_fail(op, ERR_LIMIT, "too many of your messages are waiting to be sent");
	collection_put(&op->arena, all, *item);
	return NULL;
}

struct error *submission_begin(struct op *op, struct mail_store *store, struct account_id account,
	const struct submission_record *record)
{
	struct collection_item item = submission_record_encode(&op->arena, record);
	return collection_edit(op, name_of(store, account), add, &item);
}

static struct error *confirm(struct op *op, struct submission_record *record, const void *argument)
{
	const struct submission_record *known = argument;
	for (size_t i = 0; i < MIN_OF(known->recipient_count, record->recipient_count); i++) {
		const struct submission_recipient *from = &known->recipients[i];
		for (size_t k = 0; k < from->target_count; k++)
			submission_set_target(&op->arena, &record->recipients[i], from->targets[k],
				from->targets[k].outcome == SUBMISSION_QUEUED ? SLICE_NONE
									      : from->reply);
	}
	if (record->undo == UNDO_PENDING)
		record->undo = known->undo;
	record->is_accepted = record->is_confirmed = true;
	return NULL;
}

struct error *submission_confirm(struct op *op, struct mail_store *store, struct account_id account,
	struct submission_record *record)
{
	struct change change = {.id = record->id, .edit = confirm, .argument = record};
	TRY(collection_edit(op, name_of(store, account), apply, &change));
	*record = change.record;
	return NULL;
}

/* ---- For the queue ---- */

static struct error *release(struct op *op, struct submission_record *record, const void *is_due)
{
	if (*(const bool *)is_due && record->undo == UNDO_PENDING)
		record->undo = UNDO_FINAL;
	return NULL;
}

/* A decision never changes once it is made, so any copy of the account can supply it. Mail whose
 * record or account is gone is sent. */
struct error *submission_check_cancelled(struct op *op, struct mail_store *store,
	const struct queue_item *item, bool is_due, bool *ret_is_cancelled)
{
	const struct collection_name name =
		name_of(store, (struct account_id){item->envelope.submitter});
	struct change change = {
		.id = item->envelope.submission, .edit = release, .argument = &is_due};
	struct error *err = read_one(op, name, change.id, &change.record);
	if (is_due && (err ? err->kind == ERR_NOT_FOUND : change.record.undo == UNDO_PENDING))
		err = collection_edit(op, name, apply, &change);
	*ret_is_cancelled = !err && change.record.undo == UNDO_CANCELLED;
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

static struct error *track(struct op *op, struct submission_record *record, const void *argument)
{
	const struct queue_item *item = argument;
	for (size_t i = 0; i < item->recipient_count; i++)
		submission_take_state(&op->arena, record, &item->recipients[i]);
	record->is_accepted = true;
	return NULL;
}

struct error *submission_track(
	struct op *op, struct mail_store *store, const struct queue_item *item)
{
	struct change change = {.id = item->envelope.submission, .edit = track, .argument = item};
	bool has_news = false;
	for (size_t i = 0; i < item->recipient_count; i++)
		has_news |= item->recipients[i].reply.len > 0;
	/* Scheduled mail has no new state to record, but must be listed even if its confirmation
	 * was lost. */
	if (!has_news && !item->envelope.release_us)
		return NULL;
	struct error *err = collection_edit(
		op, name_of(store, (struct account_id){item->envelope.submitter}), apply, &change);
	if (!err || err->kind == ERR_NOT_FOUND)
		return NULL;
	/* Other errors are only logged: a retry cannot help, and would keep the finished mail in
	 * the queue for ever. */
	if (error_is_outage(err) || err->kind == ERR_CONFLICT)
		return err;
	log_warn(
		op, "submission-not-updated", FIELD_ID("mail", op, item->id), FIELD_ERROR(op, err));
	return NULL;
}
