#include "mail/store/content/read_ahead.h"
#include "mail/store/folders/acl.h"
#include "mail/store/internal.h"
#include "mail/store/messages/keywords.h"

/* COPY and MOVE between accounts: reads each message from the source and appends it to the
 * target. */

/* A commit takes no further message once it has this many bytes, because all of them stay in memory
 * until it ends. */
#define PIECE_BYTES MIB(16)

struct across {
	struct mail_store *store;
	const struct copy_across *copy;
	const struct snapshot *source;
	uint32_t *uids; /* the source UIDs */
	size_t count;
	size_t done;
	struct copy_pieces pieces;
	struct copy_result *result;
};

/* One commit. It has its own operation, so that its messages are freed when it ends. */
struct piece {
	struct op op;
	struct append_request *requests;
	uint32_t *uids;
	size_t count;
	uint64_t bytes;
};

static void take_keywords(struct piece *piece, const struct across *a,
	const struct message *message, struct append_request *request)
{
	if (!a->copy->keeps_keywords)
		return;
	struct keyword_names names = message_keywords(&piece->op.arena, a->source, message);
	request->keywords = names.names;
	request->keyword_count = names.count;
}

static struct error *take_message(
	struct piece *piece, const struct across *a, const struct message *message)
{
	struct append_request *request = &piece->requests[piece->count];
	*request = (struct append_request){.account = a->copy->to_account,
		.mailbox = a->copy->to,
		.flags = message->flags & a->copy->flags,
		.internal_date_us = message->internal_date_us};
	take_keywords(piece, a, message, request);
	TRY(message_content(&piece->op, a->store, message, 0, SIZE_MAX, &request->content));
	piece->uids[piece->count++] = message->uid;
	piece->bytes += request->content.len;
	return NULL;
}

/* Reads the next messages. Those expunged meanwhile are skipped, unless `needs_all` is set. */
static struct error *fill(struct piece *piece, struct across *a)
{
	struct op *op = &piece->op;
	struct uid_set uids = {.arena = &op->arena};
	struct message *messages;
	size_t count;
	size_t end = MIN_OF(a->count, a->done + APPEND_BATCH_MAX);
	piece->requests = ARENA_ARRAY(&op->arena, struct append_request, APPEND_BATCH_MAX);
	piece->uids = ARENA_ARRAY(&op->arena, uint32_t, APPEND_BATCH_MAX);
	for (size_t i = a->done; i < end; i++)
		uid_set_add(&uids, a->uids[i]);
	TRY(mailbox_messages(
		op, a->store, a->copy->from_account, a->copy->from, &uids, &messages, &count));
	a->result->is_refused = a->copy->needs_all && count < end - a->done;
	if (a->result->is_refused)
		return op_fail(op, ERR_NOT_FOUND, "some of the messages no longer exist");
	READ_AHEAD(ahead, a->store, AHEAD_SMALL_MESSAGES);
	read_ahead_add(&ahead, messages, count);
	for (size_t i = 0; i < count; i++) {
		if (piece->bytes >= PIECE_BYTES) {
			end = a->done;
			while (a->uids[end] < messages[i].uid)
				end++;
			break;
		}
		TRY(take_message(piece, a, &messages[i]));
	}
	a->done = end;
	return NULL;
}

static struct error *expunge_source(struct piece *piece, const struct across *a)
{
	struct op *op = &piece->op;
	struct uid_set uids = {.arena = &op->arena};
	struct expunge_result expunged;
	for (size_t i = 0; i < piece->count; i++)
		uid_set_add(&uids, piece->uids[i]);
	struct error *err = mailbox_expunge(
		op, a->store, a->copy->from_account, a->copy->from, &uids, false, &expunged);
	if (!err || err->kind == ERR_NOT_FOUND)
		return NULL;
	/* The target has the messages, so this must not be reported as "not done". */
	return op_fail(op, ERR_UNCERTAIN, "the messages were copied but may not be removed: %s",
		error_chain(&op->arena, err));
}

static void add_results(
	struct across *a, const struct piece *piece, const struct append_result *results)
{
	struct copy_result *all = a->result;
	for (size_t i = 0; i < piece->count; i++) {
		all->from[all->count] = piece->uids[i];
		all->to[all->count++] = results[i].uid;
		uid_set_add(&a->pieces.copied, results[i].uid);
	}
	all->uidvalidity = results->uidvalidity;
	all->modseq = results->modseq;
}

static struct error *run_piece(struct piece *piece, struct across *a)
{
	struct op *op = &piece->op;
	TRY(fill(piece, a));
	if (!piece->count)
		return NULL;
	a->pieces.is_last = a->done == a->count;
	originals_extend(
		&a->pieces.originals, a->source, piece->uids[0], piece->uids[piece->count - 1]);
	struct append_result *results = ARENA_ARRAY(&op->arena, struct append_result, piece->count);
	struct append_batch batch = {.requests = piece->requests,
		.count = piece->count,
		.pieces = a->copy->is_move ? NULL : &a->pieces};
	TRY(mailbox_append_batch(op, a->store, &batch, results));
	if (a->copy->is_move)
		TRY(expunge_source(piece, a));
	add_results(a, piece, results);
	return NULL;
}

static struct error *run_pieces(struct op *op, struct across *a)
{
	struct error *err = NULL;
	while (a->done < a->count && !err) {
		struct piece piece = {0};
		op_init(&piece.op, op->name);
		piece.op.id = op->id;
		piece.op.actor = op->actor;
		piece.op.is_mover = op->is_mover;
		piece.op.deadline_ns = op->deadline_ns;
		err = run_piece(&piece, a);
		if (err)
			err = op_error_copy(op, err);
		op_done(&piece.op);
		if (!err && a->done < a->count)
			op_report_progress(op, a->result->count);
	}
	return err;
}

static struct error *copy_all(struct op *op, struct across *a)
{
	struct account_id to = a->copy->to_account;
	count_running_copy(a->store, to, +1);
	struct error *err = run_pieces(op, a);
	/* The last commit normally removes the intent. It is still open if the remaining messages
	 * were expunged before they could be copied. */
	if (!err)
		err = pieces_close(op, a->store, to, &a->pieces);
	if (err) {
		err = pieces_fail(op, a->store, to, &a->pieces, err);
		*a->result = (struct copy_result){.is_refused = a->result->is_refused};
	}
	count_running_copy(a->store, to, -1);
	return err;
}

static void choose(struct op *op, struct across *a, const struct snapshot *snapshot)
{
	const struct uid_set *wanted = a->copy->uids;
	a->uids = ARENA_ARRAY(&op->arena, uint32_t, snapshot_count(snapshot) + 1);
	for (size_t i = 0; i < wanted->count; i++) {
		uint32_t at = snapshot_lower_bound(snapshot, wanted->ranges[i].first);
		for (; at < snapshot_count(snapshot); at++) {
			uint32_t uid = snapshot_at(snapshot, at).uid;
			if (uid > wanted->ranges[i].last)
				break;
			a->uids[a->count++] = uid;
		}
	}
}

struct error *mailbox_copy_across(struct op *op, struct mail_store *store,
	const struct copy_across *copy, struct copy_result *ret_result)
{
	struct snapshot *snapshot;
	struct across a = {.store = store,
		.copy = copy,
		.result = ret_result,
		.pieces = {.target = copy->to,
			.copied = {.arena = &op->arena},
			.originals = {.account = copy->from_account, .mailbox = copy->from}}};
	*ret_result = (struct copy_result){0};
	TRY(mailbox_snapshot(op, store, copy->from_account, copy->from, &snapshot));
	choose(op, &a, snapshot);
	ret_result->from = ARENA_ARRAY(&op->arena, uint32_t, a.count + 1);
	ret_result->to = ARENA_ARRAY(&op->arena, uint32_t, a.count + 1);
	a.source = snapshot;
	struct error *err = copy->needs_all ? refuse_incomplete(op, snapshot, copy->uids,
						      &ret_result->is_refused)
					    : NULL;
	if (!err)
		err = copy->is_move ? run_pieces(op, &a) : copy_all(op, &a);
	snapshot_unref(snapshot);
	return err;
}
