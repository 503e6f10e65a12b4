/* Restores deleted mail in batches: it reads the messages, looks for copies that were restored
 * before, appends the others, and marks all of their deletion records. A step that fails for one
 * message cuts the batch off before that message. */

#include "mail/vault/restore.h"

#include "base/log.h"
#include "base/metric.h"
#include "base/world.h"
#include "node/ahead.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/content/read_ahead.h"
#include "mail/store/folders/namespaces.h"
#include "mail/store/folders/uidvalidity.h"
#include "mail/store/messages/append_several.h"
#include "mail/store/messages/message_rows.h"
#include "mail/store/messages/origin.h"
#include "mail/vault/internal.h"
#include "mail/vault/recall.h"
#include "storage/commit/several.h"

METRIC_COUNTER(restored, "vault_restored_total", "Deleted messages that were restored");

struct restoring {
	struct mail_store *store;
	struct account_id account, target;
	struct slice path; /* empty: each message goes to its own folder */
	const struct message_id *ids;
	size_t count;      /* the messages that have not been cut off */
	struct error *err; /* why the message at `count` was cut off; NULL: the batch is full */
	struct message_rows rows[AHEAD_BATCH];
	struct append_request requests[AHEAD_BATCH];
	struct append_result results[AHEAD_BATCH];
	bool is_logged[AHEAD_BATCH]; /* as for vault_mark_restored() */
};

static void cut_off(struct restoring *r, size_t index, struct error *err)
{
	if (!err)
		return;
	r->count = index;
	r->err = err;
}

/* ---- Marking ---- */

/* The restores are logged before the deletion records are marked, because repair rebuilds a mark
 * from the log. All messages belong to one account. */
static struct error *mark_restored(struct op *op, struct mail_store *store,
	const struct message_id *ids, const struct message_rows *rows, const bool *is_logged,
	size_t count)
{
	struct commit_change *unlogged = ARENA_ARRAY(&op->arena, struct commit_change, count + 1);
	size_t unlogged_count = 0;
	struct mutations marked = {.arena = &op->arena};
	for (size_t i = 0; i < count; i++) {
		vault_put_mark(op, ids[i], &rows[i], GONE_RESTORED, &marked);
		if (!is_logged[i])
			unlogged[unlogged_count++] =
				vault_mark_change(op, ids[i], &rows[i], GONE_RESTORED);
	}

	struct error *err = unlogged_count ? commit_run_several(op, store->commit,
						     (struct account_id){rows->gone.account_id},
						     unlogged, unlogged_count)
					   : NULL;
	if (!err)
		err = engine_write(store->engine, op, marked.items, marked.count, DURABLE);
	if (!err) {
		metric_add(&restored, (int64_t)count);
		return NULL;
	}

	for (size_t i = 0; i < count; i++)
		log_warn(op, "vault-mark-failed", FIELD_ID("message", op, ids[i].uuid),
			FIELD_ERROR(op, err));
	return error_reclassify(
		op_wrap(op, err, "the message is restored, but may still be listed in the vault"),
		ERR_UNCERTAIN);
}

struct error *vault_mark_restored(struct op *op, struct mail_store *store, struct message_id id,
	const struct message_rows *rows, bool is_logged)
{
	return mark_restored(op, store, &id, rows, &is_logged, 1);
}

/* ---- Folders ---- */

/* A folder that the caller has not named inherits no ACL, because nothing records who could read
 * the message before. */
static struct error *make_mailbox(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, bool is_named)
{
	struct mailbox_status status;
	struct error *err = mailbox_find(op, store, account, path, &status);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	if (!is_named)
		TRY(mailbox_subscribe(op, store, account, path, true));
	err = is_named ? mailbox_create_subscribed(op, store, account, path, NULL)
		       : mailbox_create_unshared(op, store, account, path, 0, NULL);
	return err && err->kind == ERR_EXISTS ? NULL : err;
}

/* Finds the current path of the folder that the message was deleted from, which may have been
 * renamed. If that folder is gone and a shared one now has its path, the message goes below
 * Restored-Messages, so that it gains no readers. */
static struct error *find_own_path(struct op *op, struct mail_store *store,
	struct account_id target, const struct message_deletion *gone, struct slice *ret_path)
{
	struct mailbox_status named;
	struct mailbox_list folders;
	struct error *err = mailbox_find(op, store, target, gone->path, &named);
	*ret_path = gone->path;
	if (err && err->kind != ERR_NOT_FOUND && err->kind != ERR_INVALID)
		return err;
	if (!err && uuid_equal(named.id.uuid, gone->mailbox_id))
		return NULL;
	TRY(mailbox_list(op, store, target, &folders));
	const struct mailbox_status *own =
		mailbox_list_find(&folders, (struct mailbox_id){gone->mailbox_id});
	if (own)
		*ret_path = own->path;
	else if (!err && named.acl.len)
		*ret_path = slice_printf(
			&op->arena, "Restored-Messages/" SLICE_FMT, SLICE_ARG(gone->path));
	return NULL;
}

/* ---- Reading ---- */

static struct error *refuse_recalled(struct op *op, struct restoring *r)
{
	bool is_recalled[AHEAD_BATCH];
	TRY(vault_are_recalled(op, r->store, r->account, r->ids, r->count, is_recalled));
	for (size_t i = 0; i < r->count; i++)
		if (is_recalled[i])
			cut_off(r, i,
				op_fail(op, ERR_DENIED,
					"an administrator has recalled this message"));
	return NULL;
}

/* Shortens the batch to what may be in memory at once. A message of unknown size goes alone. */
static void limit_bytes(struct restoring *r)
{
	const uint64_t most = ahead_request_bytes();
	uint64_t bytes = 0;
	for (size_t i = 0; i < r->count; i++) {
		bytes += r->rows[i].has_summary ? r->rows[i].summary.size : most;
		if (i && bytes > most) {
			r->count = i;
			r->err = NULL;
		}
	}
}

static struct error *read_request(struct op *op, struct restoring *r, size_t index)
{
	struct message_rows *rows = &r->rows[index];
	struct append_request *request = &r->requests[index];
	struct slice path = r->path;
	TRY(vault_request(op, r->store, r->account, r->ids[index], rows, request));
	if (!path.len)
		TRY(find_own_path(op, r->store, r->target, &rows->gone, &path));
	request->account = r->target;
	request->path = path_unreserved(&op->arena, path);
	return NULL;
}

/* The second of two messages with one origin waits for the next batch, where it finds the first. */
static void separate_copies(struct restoring *r)
{
	for (size_t i = 1; i < r->count; i++)
		for (size_t k = 0; k < i; k++)
			if (ID_EQUAL(r->requests[k].origin, r->requests[i].origin)) {
				r->count = i;
				r->err = NULL;
			}
}

static struct error *read_requests(struct op *op, struct restoring *r)
{
	if (op->actor.kind != ACTOR_ADMIN)
		TRY(refuse_recalled(op, r));
	TRY(vault_read_rows(op, r->store, r->account, r->ids, r->count, r->rows));
	limit_bytes(r);

	READ_AHEAD(ahead, r->store, AHEAD_FOR_JOB);
	for (size_t i = 0; i < r->count; i++)
		vault_read_ahead(&ahead, &r->rows[i]);
	for (size_t i = 0; i < r->count; i++)
		cut_off(r, i, read_request(op, r, i));
	separate_copies(r);
	return NULL;
}

/* ---- Appending ---- */

/* Looks for copies of the messages that were already restored, for example from a backup. */
static struct error *find_restored(struct op *op, struct restoring *r)
{
	struct origin_query queries[AHEAD_BATCH];
	for (size_t i = 0; i < r->count; i++)
		queries[i] = (struct origin_query){
			r->requests[i].origin, r->requests[i].internal_date_us};
	TRY(messages_find_by_origin(op, r->store, r->target, queries, r->count));

	for (size_t i = 0; i < r->count; i++) {
		const struct date_key *copy = &queries[i].copy;
		struct uidvalidity_history history;
		if (!queries[i].found)
			continue;
		TRY(uidvalidity_history_get(op, r->store, r->target, copy->mailbox, &history));
		r->results[i] = (struct append_result){.mailbox = copy->mailbox,
			.message = copy->message,
			.uidvalidity = history.current,
			.uid = copy->uid,
			.was_done_before = true};
	}
	return NULL;
}

static void append_missing(struct op *op, struct restoring *r)
{
	struct append_request requests[AHEAD_BATCH];
	struct append_result results[AHEAD_BATCH];
	size_t indexes[AHEAD_BATCH], count = 0, done;
	for (size_t i = 0; i < r->count; i++) {
		const struct slice path = r->requests[i].path;
		if (r->results[i].was_done_before)
			continue;
		if (!count || !slice_equal(path, requests[count - 1].path))
			cut_off(r, i, make_mailbox(op, r->store, r->target, path, r->path.len > 0));
		if (i == r->count)
			break;
		indexes[count] = i;
		requests[count++] = r->requests[i];
	}

	if (!count)
		return;

	struct error *err = mailbox_append_several(op, r->store, requests, count, results, &done);
	for (size_t i = 0; i < count; i++) {
		if (i == done) {
			cut_off(r, indexes[i], err);
			break;
		}
		r->results[indexes[i]] = results[i];
		r->is_logged[indexes[i]] = ID_EQUAL(r->account, r->target);
	}
}

/* After an error from this function, no message of the batch counts as restored. */
static struct error *restore_batch(struct op *op, struct restoring *r)
{
	TRY(read_requests(op, r));
	if (!r->count)
		return NULL;

	/* Mail on legal hold also stays in the vault if it is restored to another account, because
	 * that account could purge its copy. */
	bool is_on_hold = false;
	if (!ID_EQUAL(r->account, r->target))
		TRY(account_is_on_hold(op, r->store, r->account, &is_on_hold));
	TRY(find_restored(op, r));
	append_missing(op, r);
	return is_on_hold ? NULL
			  : mark_restored(op, r->store, r->ids, r->rows, r->is_logged, r->count);
}

static struct restoring *restore(struct op *op, struct mail_store *store, struct account_id account,
	const struct message_id *ids, size_t count, struct account_id target, struct slice path)
{
	struct restoring *r = ARENA_NEW(&op->arena, struct restoring);
	*r = (struct restoring){
		store, account, target, path, ids, MIN_OF(count, BATCH_LIMIT(AHEAD_BATCH))};
	cut_off(r, 0, restore_batch(op, r));
	return r;
}

struct error *vault_restore_several(struct op *op, struct mail_store *store,
	struct account_id account, const struct message_id *ids, size_t count,
	struct account_id target, struct slice path, size_t *ret_done)
{
	const struct arena_mark mark = arena_mark(&op->arena);
	const struct restoring *r = restore(op, store, account, ids, count, target, path);
	*ret_done = r->count;
	return op_release(op, mark, r->err);
}

struct error *vault_restore(struct op *op, struct mail_store *store, struct account_id account,
	struct message_id id, struct account_id target, struct slice path,
	struct append_result *ret_result)
{
	const struct restoring *r = restore(op, store, account, &id, 1, target, path);
	*ret_result = r->results[0];
	return r->err;
}
