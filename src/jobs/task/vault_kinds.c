/* Lists the matching mail once per run, and works through it, oldest first. It needs no cursor,
 * because restored and purged mail leaves the vault. */

#include "jobs/task/vault_kinds.h"

#include <stdlib.h>

#include "node/ahead.h"
#include "jobs/task/task_private.h"
#include "mail/store/content/read_ahead.h"
#include "mail/store/content/upload_ahead.h"
#include "mail/vault/purge.h"

#define PURGED_TOGETHER 1000

enum { TOTAL, DONE, FAILED };
const char *const task_purge_counts[] = {"total", "purged", "failed", NULL};
const char *const task_restore_counts[] = {"total", "restored", "failed", NULL};

struct vault_work {
	struct op op; /* holds the request */
	struct vault_order request;
	bool is_purge;
	struct buf ids;      /* struct message_id, the last deleted first */
	struct buf contents; /* struct listed_content, for each id of a restore to a bucket */
	size_t left;
};

struct listed_content {
	struct blob_id blob;
	uint64_t size;
};

struct slice task_vault_input(struct arena *arena, const struct vault_order *order)
{
	const struct vault_filter *filter = &order->filter;
	struct buf input = buf_in(arena);
	buf_append(&input, ID_SLICE(order->account));
	buf_append(&input, ID_SLICE(order->target));
	buf_slice(&input, order->destination);
	buf_u64(&input, filter->since_us);
	buf_u64(&input, filter->until_us);
	buf_slice(&input, filter->path);
	buf_u8(&input, (uint8_t)filter->term_count);
	for (size_t i = 0; i < filter->term_count; i++) {
		buf_u8(&input, (uint8_t)filter->terms[i].field);
		buf_slice(&input, filter->terms[i].folded);
	}
	if (filter->until_modseq)
		buf_u64(&input, filter->until_modseq);
	return buf_as_slice(&input);
}

static struct error *read_input(struct op *op, struct slice bytes, struct vault_order *out)
{
	struct reader input = reader_of(arena_dup(&op->arena, bytes));
	struct vault_filter *filter = &out->filter;
	bool has_ids =
		uuid_from_slice(reader_bytes(&input, sizeof(struct uuid)), &out->account.uuid) &&
		uuid_from_slice(reader_bytes(&input, sizeof(struct uuid)), &out->target.uuid);
	out->destination = reader_slice(&input);
	filter->since_us = reader_u64(&input);
	filter->until_us = reader_u64(&input);
	filter->path = reader_slice(&input);
	filter->term_count = reader_u8(&input);
	struct vault_term *terms =
		ARENA_ARRAY(&op->arena, struct vault_term, filter->term_count + 1);
	for (size_t i = 0; i < filter->term_count; i++) {
		terms[i].field = (enum vault_field)reader_u8(&input);
		terms[i].folded = reader_slice(&input);
	}
	filter->terms = terms;
	filter->until_modseq = input.rest.len ? reader_u64(&input) : 0;
	if (!has_ids || !reader_is_complete(&input))
		return op_fail(op, ERR_CORRUPT, "the task's input cannot be decoded");
	return NULL;
}

void task_vault_end(struct task_run *run)
{
	struct vault_work *own = run->own;
	if (own) {
		op_done(&own->op);
		buf_done(&own->ids);
		buf_done(&own->contents);
	}
	free(own);
	run->own = NULL;
}

static struct error *add_listed(struct op *op, void *context, const struct vault_message *message)
{
	struct task_run *run = context;
	struct vault_work *own = run->own;
	/* The list includes mail that could not be compared with the search terms. */
	if (own->is_purge && message->is_unreadable && own->request.filter.term_count) {
		run->counts[FAILED]++;
		task_add_finding(run,
			slice_from_cstr(arena_printf(&op->arena,
				"%s cannot be searched, so it was kept; it can be purged by its id",
				uuid_text(&op->arena, message->id.uuid))));
		return NULL;
	}

	buf_append(&own->ids, slice_of(&message->id, sizeof(message->id)));
	const struct listed_content content = {message->blob, message->size};
	if (!own->is_purge && upload_ahead_is_worthwhile(run->store))
		buf_append(&own->contents, slice_of(&content, sizeof(content)));
	own->left++;
	return NULL;
}

static struct error *begin(struct op *op, struct task_run *run, bool is_purge)
{
	struct vault_work *own = HEAP_NEW(struct vault_work);
	*own = (struct vault_work){.is_purge = is_purge, .ids = buf_heap(), .contents = buf_heap()};
	op_init(&own->op, "vault");
	run->own = own;
	/* A resumed task retries the messages that failed. */
	run->counts[FAILED] = 0;

	struct error *err = read_input(&own->op, run->task->input, &own->request);
	own->request.filter.hides_recalled = !is_purge;
	if (!err)
		err = vault_each(&own->op, run->store, own->request.account, &own->request.filter,
			&(struct vault_visitor){add_listed, run});
	if (err) {
		err = op_error_copy(op, err);
		task_vault_end(run);
		return err;
	}
	run->counts[TOTAL] = run->counts[DONE] + run->counts[FAILED] + own->left;
	return NULL;
}

/* The `count` oldest of the messages that are left. */
static const struct message_id *next_ids(const struct vault_work *own, size_t count)
{
	const struct message_id *ids = (const void *)own->ids.ptr;
	return ids + own->left - count;
}

/* Reads and uploads the content of the next messages. Returns how many that covers, at least one.
 */
static size_t prepare_next(struct op *op, struct task_run *run, struct read_ahead *ahead)
{
	const struct vault_work *own = run->own;
	const struct listed_content *listed = (const void *)own->contents.ptr;
	struct message messages[AHEAD_BATCH];
	uint64_t reserved = 0;
	size_t count = 0;
	for (; listed && count < MIN_OF(own->left, AHEAD_BATCH); count++) {
		const struct listed_content *next = &listed[own->left - 1 - count];
		if (next->size > AHEAD_MESSAGE_MAX ||
			!ahead_reserve(&reserved, AHEAD_COST(next->size)))
			break;
		messages[count] = (struct message){
			.id = *next_ids(own, count + 1), .blob_id = next->blob, .size = next->size};
		read_ahead_add(ahead, &messages[count], 1);
	}

	/* vault_restore() reads the content again, and reports any failure. */
	struct slice contents[AHEAD_BATCH];
	size_t read = 0;
	for (; count > 1 && read < count; read++) {
		const struct vault_message message = {
			.id = messages[read].id, .blob = messages[read].blob_id};
		const struct error *err = vault_content(op, run->store, &message, &contents[read]);
		if (err && error_is_outage(err))
			break;
		if (err)
			contents[read] = SLICE_NONE;
	}
	upload_ahead(op, run->store, own->request.target, contents, read, true);
	ahead_release(reserved);
	return MAX_OF(count, 1);
}

static struct error *restore_next(struct op *op, struct task_run *run)
{
	struct append_result result;
	struct vault_work *own = run->own;
	const struct vault_order *request = &own->request;
	if (run->pace && !run->pace(run->pace_context, 1))
		return op_fail(op, ERR_CANCELLED, "the task is stopping");
	const struct message_id id = *next_ids(own, 1);
	struct error *err = vault_restore(op, run->store, request->account, id, request->target,
		request->destination, &result);
	if (err && (error_is_outage(err) || err->kind == ERR_UNCERTAIN || err->kind == ERR_LIMIT))
		return err;
	if (err)
		task_add_finding(run,
			slice_from_cstr(arena_printf(&op->arena, "%s: %s",
				uuid_text(&op->arena, id.uuid), error_chain(&op->arena, err))));
	run->counts[err ? FAILED : DONE]++;
	own->left--;
	return NULL;
}

struct error *task_restore_step(struct op *op, struct task_run *run, bool *ret_more)
{
	if (!run->own)
		TRY(begin(op, run, false));
	const struct vault_work *own = run->own;
	/* NOLINTNEXTLINE(*NullDereference): begin() has set it. */
	*ret_more = own->left != 0;
	if (!own->left)
		return NULL;

	const struct arena_mark mark = arena_mark(&op->arena);
	READ_AHEAD(ahead, run->store, AHEAD_FOR_JOB);
	for (size_t count = prepare_next(op, run, &ahead); count; count--) {
		arena_release(&op->arena, mark);
		TRY(restore_next(op, run));
	}
	return NULL;
}

struct error *task_purge_step(struct op *op, struct task_run *run, bool *ret_more)
{
	size_t purged;
	if (!run->own)
		TRY(begin(op, run, true));

	struct vault_work *own = run->own;
	/* NOLINTNEXTLINE(*NullDereference): begin() has set it. */
	const size_t count = MIN_OF(own->left, (size_t)PURGED_TOGETHER);
	*ret_more = count != 0;
	if (!count) {
		/* The index may still have the texts, if the expunges wait for a batch. */
		search_account_changed(run->search, own->request.account);
		return vault_purge_finish(op, run->store, own->request.account);
	}
	if (run->pace && !run->pace(run->pace_context, count))
		return op_fail(op, ERR_CANCELLED, "the task is stopping");
	TRY(vault_purge_many(
		op, run->store, own->request.account, next_ids(own, count), count, &purged));
	run->counts[DONE] += purged;
	own->left -= count;
	return NULL;
}
