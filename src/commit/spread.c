#include "commit/commit_private.h"

/* A CAS of an account that is at home here is decided and durable here. Its log row goes to the
 * other data centres as a plain write, which can be repeated and whose level counts data centres,
 * as that of a CAS does not. The same row is written again when the tail is trimmed. */

struct error *spread_log(struct op *op, struct commit *commit, struct account_id account,
	const struct head *head, const struct uuid *operations, size_t count)
{
	struct arena *arena = &op->arena;
	struct slice segment = key_log_segment(arena, account, head->state.segment);
	struct mutations rows;
	mutations_init(&rows, arena);
	for (size_t i = 0; i < count; i++) {
		const struct log_row *row = head_find_operation(head, operations[i]);
		/* A change of several steps has several rows, of which this is the last. Rows that
		 * were trimmed meanwhile have been written to account_log by the trimming node. */
		for (; row && uuid_equal(row->row.operation_id, operations[i]);
			row = row == head->tail ? NULL : row - 1)
			mutations_put(&rows, &account_log_table, segment,
				key_u64_row(arena, row->modseq),
				row_encode_in(arena, &account_log_row, &row->row), row->modseq);
	}
	struct error *err = engine_write(commit->engine, op, rows.items, rows.count, DURABLE);
	return err ? op_wrap(op, err, "write the commit to the other data centres") : NULL;
}

struct error *plan_spread(struct op *op, const struct commit_plan *plan, const struct log_row *row)
{
	struct commit *commit = plan->commit;
	if (!commit->engine->has_remote_datacenters)
		return NULL;
	struct error *err =
		spread_log(op, commit, plan->account->id, plan->head, &row->row.operation_id, 1);
	if (err)
		err->kind = ERR_UNAVAILABLE; /* of who asks nothing was written */
	return err;
}
