/* Runs a task that consists of other kinds, one after the other. Its cursor is the number of the
 * phase followed by that phase's cursor. Counts of the same name are added up. */

#include "jobs/task/task_private.h"

static const struct task_phase *current_phase(const struct task_run *run)
{
	const struct task_phase *phase = run->kind->phases;
	for (uint8_t skip = run->cursor.len ? (uint8_t)AT(run->cursor, 0) : 0; skip && phase->kind;
		skip--)
		phase++;
	return phase;
}

/* Returns the task's total for one of the phase's counters, or NULL if the task does not report
 * that counter. Only the first phase counts accounts. */
static uint64_t *total_of(struct task_run *run, const struct task_phase *phase, const char *name)
{
	int at = task_count_index(run->kind, name);
	bool is_repeated = phase != run->kind->phases && strcmp(name, "accounts") == 0;
	return at < 0 || is_repeated ? NULL : &run->counts[at];
}

/* *ret_cursor is in the arena. */
static struct error *step_phase(struct op *op, struct task_run *run, const struct task_phase *phase,
	const struct task_kind *kind, struct slice *ret_cursor, bool *ret_more)
{
	struct task_run part = *run;
	part.kind = kind;
	part.cursor = buf_heap();
	buf_append(&part.cursor, slice_from(buf_as_slice(&run->cursor), run->cursor.len > 0));
	/* The phase gets a copy of the findings, because the runner reads the original whenever it
	 * renews the lease during the step. */
	part.findings = buf_heap();
	buf_append(&part.findings, buf_as_slice(&run->findings));
	memset(part.counts, 0, sizeof(part.counts));
	if (kind->begin && !part.own)
		kind->begin(&part);
	struct error *err = (phase->step ? phase->step : kind->step)(op, &part, ret_more);
	for (size_t i = 0; !err && kind->counts[i]; i++) {
		uint64_t *total = total_of(run, phase, kind->counts[i]);
		if (total)
			*total += part.counts[i];
	}
	run->own = part.own;
	buf_done(&run->findings);
	run->findings = part.findings;
	run->findings_left_out = part.findings_left_out;
	*ret_cursor = arena_dup(&op->arena, buf_as_slice(&part.cursor));
	buf_done(&part.cursor);
	return err;
}

struct error *task_phases_step(struct op *op, struct task_run *run, bool *ret_more)
{
	const struct task_phase *phase = current_phase(run);
	struct slice cursor = SLICE_NONE;
	bool more = false;
	*ret_more = false;
	if (!phase->kind)
		return NULL;
	const struct task_kind *kind = task_kind_find(slice_from_cstr(phase->kind));
	if ((run->search || !phase->needs_index) &&
		(kind->takes_account || !run->task->subject.len))
		TRY(step_phase(op, run, phase, kind, &cursor, &more));
	if (!more) {
		task_phases_end(run);
		cursor = SLICE_NONE;
		phase++;
	}
	run->cursor.len = 0;
	buf_u8(&run->cursor, (uint8_t)(phase - run->kind->phases));
	buf_append(&run->cursor, cursor);
	*ret_more = phase->kind != NULL;
	return NULL;
}

void task_phases_end(struct task_run *run)
{
	if (run->own)
		task_kind_find(slice_from_cstr(current_phase(run)->kind))->end(run);
	run->own = NULL;
}
