/* Lists the matching mail once per run, and works through it, oldest first. It needs no cursor,
 * because restored and purged mail leaves the vault. */

#include "jobs/task/vault_kinds.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/world.h"
#include "node/ahead.h"
#include "jobs/task/task_private.h"
#include "mail/vault/purge.h"
#include "mail/vault/restore.h"

#define PURGED_TOGETHER 1000

enum { TOTAL, DONE, FAILED };
const char *const task_purge_counts[] = {"total", "purged", "failed", NULL};
const char *const task_restore_counts[] = {"total", "restored", "failed", NULL};

struct vault_work {
	struct op op; /* holds the request */
	struct vault_order request;
	bool is_purge;
	struct buf ids; /* an array of struct message_id, the most recently deleted first */
	size_t left;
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
	}
	free(own);
	run->own = NULL;
}

static struct error *add_listed(struct op *op, void *context, const struct vault_message *message)
{
	struct task_run *run = context;
	struct vault_work *own = run->own;
	/* A purge keeps a message that could not be compared with the search terms, although the
	 * listing includes it. */
	if (own->is_purge && message->is_unreadable && own->request.filter.term_count) {
		run->counts[FAILED]++;
		task_add_finding(run,
			slice_printf(&op->arena,
				"%s cannot be searched, so it was kept; it can be purged by its id",
				uuid_text(&op->arena, message->id.uuid)));
		return NULL;
	}

	buf_append(&own->ids, slice_of(&message->id, sizeof(message->id)));
	own->left++;
	return NULL;
}

static struct error *begin(struct op *op, struct task_run *run, bool is_purge)
{
	struct vault_work *own = HEAP_NEW(struct vault_work);
	*own = (struct vault_work){.is_purge = is_purge, .ids = buf_heap()};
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

/* Waits for the task's rate, and takes the ids of the next batch, the oldest first. */
static struct error *take_batch(
	struct op *op, struct task_run *run, struct message_id *ret_ids, size_t *ret_count)
{
	const struct vault_work *own = run->own;
	const uint64_t until_ns = clock_monotonic_ns() + AHEAD_GATHER_NS;
	size_t count = 0;
	do {
		if (run->pace && !run->pace(run->pace_context, 1))
			return op_fail(op, ERR_CANCELLED, "the task is stopping");
		ret_ids[count] = *next_ids(own, count + 1);
	} while (++count < MIN_OF(own->left, BATCH_LIMIT(AHEAD_BATCH)) &&
		 clock_monotonic_ns() < until_ns);
	*ret_count = count;
	return NULL;
}

/* After a failure the rest is restored singly, so that a finding names the right message. */
static struct error *restore_batch(
	struct op *op, struct task_run *run, const struct message_id *ids, size_t count)
{
	struct vault_work *own = run->own;
	const struct vault_order *request = &own->request;
	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t at = 0, most = count; at < count; arena_release(&op->arena, mark)) {
		const size_t tried = MIN_OF(most, count - at);
		size_t done;
		struct error *err = vault_restore_several(op, run->store, request->account,
			ids + at, tried, request->target, request->destination, &done);
		run->counts[DONE] += done;
		own->left -= done;
		at += done;
		if (!err)
			continue;
		if (error_is_outage(err) || err->kind == ERR_UNCERTAIN || err->kind == ERR_LIMIT)
			return err;
		most = 1;
		if (tried > 1)
			continue;
		task_add_finding(run,
			slice_printf(&op->arena, "%s: %s", uuid_text(&op->arena, ids[at++].uuid),
				error_chain(&op->arena, err)));
		run->counts[FAILED]++;
		own->left--;
	}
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

	struct message_id ids[AHEAD_BATCH];
	size_t count = 0;
	TRY(take_batch(op, run, ids, &count));
	return restore_batch(op, run, ids, count);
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
		/* Updates the search index now. It may still have the text of the purged mail,
		 * because expunges are indexed in batches. */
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
