/* Sends an account's log and content to the other data centres.
 *
 * A CAS is decided and durable in the home alone. Its log row goes to the others as a plain write,
 * which can be repeated and whose level counts data centres, as that of a CAS does not. The same
 * row is written again by the applier, and when the tail is trimmed. */

#include "storage/commit/commit_private.h"

#include "base/clock.h"
#include "base/world.h"

/* After a write at the fallback level, a commit sends only its own rows for this long. */
#define FALLBACK_LASTS_NS (5 * NS_PER_S)
/* A log row of this age may expire before the next head copy is written. */
#define OLD_ROW_US (86400 * US_PER_S)

void replicate_put_row(struct mutations *out, struct account_id generation, uint32_t segment,
	const struct log_row *row)
{
	struct arena *arena = out->arena;
	mutations_put(out, &account_log_table, key_log_segment(arena, generation, segment),
		key_u64_row(arena, row->modseq), row_encode_in(arena, &account_log_row, &row->row),
		row->modseq);
}

uint64_t replicated_floor(const struct head *head, uint64_t sent)
{
	size_t first = head_tail_after(head, head->state.checkpoint);
	bool is_old = first < head->tail_count &&
		      head->tail[first].modseq + OLD_ROW_US < head->state.modseq;
	return is_old ? head->state.checkpoint : MAX_OF(head->state.applied, sent);
}

static bool is_among(struct uuid operation, const struct uuid *operations, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (uuid_equal(operations[i], operation))
			return true;
	return false;
}

struct error *replicate_log(struct op *op, struct commit *commit, struct commit_account *account,
	const struct uuid *operations, size_t count)
{
	const struct head *head = &account->head;
	struct sites *sites = commit->engine->sites;
	struct account_id generation = generation_id(account->owner, head->epoch.generation);
	uint64_t now_ns = clock_boottime_ns();
	uint64_t lately_ns = now_ns - MIN_OF(now_ns, FALLBACK_LASTS_NS);
	struct mutations rows = {.arena = &op->arena};
	/* Earlier rows that may not have been replicated are sent too, because another data centre
	 * cannot use a log with a gap. Rows that were trimmed meanwhile have been sent by the node
	 * that trimmed them. */
	uint64_t floor = sites_wrote_locally_since(sites, lately_ns)
				 ? head->state.modseq
				 : replicated_floor(head, account->replicated);
	for (size_t i = 0; i < head->tail_count; i++)
		if (head->tail[i].modseq > floor ||
			is_among(head->tail[i].row.operation_id, operations, count))
			replicate_put_row(&rows, generation, head->state.segment, &head->tail[i]);
	struct error *err = engine_write(commit->engine, op, rows.items, rows.count, DURABLE);
	if (err)
		return op_wrap(op, err, "write the commit to the other data centres");
	if (!sites_wrote_locally_since(sites, lately_ns))
		account->replicated = head->state.modseq;
	return NULL;
}

struct error *plan_replicate(
	struct op *op, const struct commit_plan *plan, const struct log_row *row)
{
	struct commit *commit = plan->commit;
	if (!commit->engine->has_remote_datacenters)
		return NULL;
	uint64_t now_ns = clock_boottime_ns();
	struct error *err = replicate_log(op, commit, plan->account, &row->row.operation_id, 1);
	/* The retry is acknowledged at the consistency level that is in force now, so content that
	 * was written only locally is sent too. */
	if (!err && row->row.has_local_content &&
		!sites_wrote_locally_since(
			commit->engine->sites, now_ns - MIN_OF(now_ns, FALLBACK_LASTS_NS)))
		err = commit->rules.resend(op, commit->engine, plan->account->owner, row, 1);
	if (err)
		error_reclassify(err, ERR_UNAVAILABLE); /* the retry itself wrote nothing */
	return err;
}

/* Replicates the trimmed, unapplied log rows. Each row goes to the same segment as in the account's
 * home, so that no segment stays empty elsewhere. */
static struct error *replicate_trimmed(
	struct op *op, struct commit *commit, const struct unapplied *log)
{
	uint64_t last = MIN_OF(log->state.trimmed, log->rows[log->count - 1].modseq);
	uint32_t segment;
	TRY(log_find_segment(op, commit, &log->place, &log->state, log->applied, &segment));
	for (; segment <= log->state.segment; segment++) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct log_walk part;
		TRY(log_read_segment(op, commit, &log->place, segment, log->applied, last, &part));
		struct mutations rows = {.arena = &op->arena};
		for (size_t i = 0; i < part.count; i++)
			replicate_put_row(&rows, log->place.generation, segment, &part.rows[i]);
		TRY(engine_write(commit->engine, op, rows.items, rows.count, DURABLE_EVERYWHERE));
		arena_release(&op->arena, mark);
	}
	return NULL;
}

struct error *replicate_unapplied(struct op *op, struct commit *commit, struct account_id owner,
	const struct unapplied *log, struct mutations *out)
{
	/* Content is sent first, so that a data centre that takes over has all the content that its
	 * log refers to. */
	struct arena_mark mark = arena_mark(&op->arena);
	if (!is_planted(BUG_CONTENT_UNSENT))
		TRY(op_release(op, mark,
			commit->rules.resend(op, commit->engine, owner, log->rows, log->count)));
	if (log->state.trimmed > log->applied)
		TRY(replicate_trimmed(op, commit, log));
	for (size_t i = 0; i < log->count; i++)
		if (log->rows[i].modseq > log->state.trimmed)
			replicate_put_row(
				out, log->place.generation, log->state.segment, &log->rows[i]);
	return NULL;
}
