/* Runs the whole undo in one step. Repeating the step is harmless. */

#include "jobs/task/undo_kind.h"

#include "jobs/task/task_private.h"

struct slice task_undo_input(struct arena *arena, struct account_id account,
	const struct undo_request *request, struct slice requester)
{
	struct buf input = buf_in(arena);
	buf_append(&input, ID_SLICE(account));
	buf_u64(&input, request->since_us);
	buf_u64(&input, request->until_us);
	buf_slice(&input, request->by);
	buf_slice(&input, request->folder);
	buf_slice(&input, request->viewer);
	buf_slice(&input, request->grant_code);
	buf_slice(&input, requester);
	return buf_as_slice(&input);
}

/* A task has little room for findings, so the lines about what was not undone come first. */
static void add_findings(struct op *op, struct task_run *run, const struct undo_report *report)
{
	static const enum undo_line_kind order[] = {LINE_GRANT, LINE_LOST, LINE_KEPT, LINE_CHANGE};
	for (size_t k = 0; k < ARRAY_SIZE(order); k++)
		for (size_t i = 0; i < report->line_count; i++)
			if (report->lines[i].kind == order[k])
				task_add_finding(run,
					slice_printf(&op->arena, "%s: %s",
						undo_line_names[order[k]], report->lines[i].text));
}

struct error *task_undo_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct reader input = reader_of(run->task->input);
	struct undo_request request = {.pace = run->pace, .pace_context = run->pace_context};
	struct undo_report report = {.arena = &op->arena, .counts = run->counts};
	struct account_id account = {0};
	uuid_from_slice(reader_bytes(&input, sizeof(account)), &account.uuid);
	request.since_us = reader_u64(&input);
	request.until_us = reader_u64(&input);
	request.by = reader_slice(&input);
	request.folder = reader_slice(&input);
	request.viewer = reader_slice(&input);
	request.grant_code = reader_slice(&input);
	op->actor.name = reader_slice(&input);
	*ret_more = false;
	if (!reader_is_complete(&input))
		return op_fail(op, ERR_CORRUPT, "the task's input cannot be decoded");
	run->counts[UNDO_KEPT] = run->counts[UNDO_LOST] = run->counts[UNDO_WITHHELD] = 0;
	TRY(account_undo(op, run->store, account, &request, &report));
	add_findings(op, run, &report);
	return NULL;
}
