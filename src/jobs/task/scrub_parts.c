/* Divides a cluster's scrub into parts, one for each node that does background work. The task
 * `scrub` submits a task for each part but the first, and then goes through the parts in turn. The
 * scrub waits for a part that is running, and continues any other part from where its task
 * stopped. */

#include "jobs/task/task_private.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/random.h"
#include "storage/cluster/collectors.h"

#define PARTS_MAX 16
/* The first byte of a divided scrub's cursor. An undivided scrub has the number of a phase
 * there. */
#define DIVIDED 0xff
/* How often the scrub and its parts poll each other's state. */
#define LOOK_EVERY_NS NS_PER_S

/* The cursor of the tasks `scrub` and `scrub-part`, and the input of `scrub-part`. */
struct progress {
	struct uuid scrub;
	struct scrub_share share;
	bool is_ours;        /* this task works on share.number itself */
	struct slice phases; /* the cursor within the part */
};

static struct slice encode(struct arena *arena, const struct progress *p)
{
	struct buf out = buf_in(arena);
	buf_u8(&out, DIVIDED);
	buf_append(&out, uuid_as_slice(&p->scrub));
	buf_u8(&out, p->share.number);
	buf_u8(&out, p->share.count);
	buf_u8(&out, p->is_ours);
	buf_u64(&out, p->share.messages);
	for (size_t i = 0; i < SAMPLE_COUNT; i++) {
		buf_u32(&out, p->share.starts[i]);
		buf_u64(&out, p->share.arcs[i]);
	}
	buf_append(&out, p->phases);
	return buf_as_slice(&out);
}

/* The result borrows from `cursor`. */
static bool decode(struct slice cursor, struct progress *ret_progress)
{
	struct reader in = reader_of(cursor);
	struct progress p = {0};
	if (reader_u8(&in) != DIVIDED ||
		!uuid_from_slice(reader_bytes(&in, sizeof(p.scrub)), &p.scrub))
		return false;
	p.share.number = reader_u8(&in);
	p.share.count = reader_u8(&in);
	p.is_ours = reader_u8(&in);
	p.share.messages = reader_u64(&in);
	for (size_t i = 0; i < SAMPLE_COUNT; i++) {
		p.share.starts[i] = reader_u32(&in);
		p.share.arcs[i] = reader_u64(&in);
	}
	p.phases = in.rest;
	if (in.failed || !p.share.count)
		return false;
	*ret_progress = p;
	return true;
}

static struct slice subject_of(struct arena *arena, const struct progress *p)
{
	return slice_printf(arena, "part %u of %u of %s", p->share.number + 1U,
		(unsigned)p->share.count, uuid_text(arena, p->scrub));
}

/* NULL: the part has no task. */
static const struct task_entry *find_part(
	struct op *op, const struct task_entry *tasks, size_t count, const struct progress *p)
{
	const struct slice subject = subject_of(&op->arena, p);
	for (size_t i = 0; i < count; i++)
		if (task_is_scrub_part(&tasks[i].task) &&
			slice_equal(tasks[i].task.subject, subject))
			return &tasks[i];
	return NULL;
}

/* Runs one step of the part's phases. The subject is cleared, so that the phases see a task for all
 * accounts. */
static struct error *step_share(
	struct op *op, struct task_run *run, struct progress *p, bool *ret_more)
{
	struct task task = *run->task;
	struct task_run part = *run;
	task.subject = SLICE_NONE;
	part.task = &task;
	part.kind = task_kind_find(SLICE(SCRUB_PART_KIND));
	part.share = &p->share;
	part.own = NULL;
	part.cursor = buf_in(&op->arena);
	buf_append(&part.cursor, p->phases);
	struct error *err = task_phases_step(op, &part, ret_more);
	memcpy(run->counts, part.counts, sizeof(run->counts));
	run->findings = part.findings;
	run->findings_left_out = part.findings_left_out;
	p->phases = buf_as_slice(&part.cursor);
	return err;
}

/* ---- The scrub ---- */

static struct error *count_parts(struct op *op, struct engine *engine, uint8_t *ret_count)
{
	struct node_info *nodes;
	size_t count, workers = 0;
	TRY(node_list(op, engine, &nodes, &count));
	for (size_t i = 0; i < count; i++)
		workers += node_is_collector(&nodes[i], engine->datacenter);
	*ret_count = workers ? (uint8_t)MIN_OF(workers, (size_t)PARTS_MAX) : 1;
	return NULL;
}

/* The samples begin where the last scrub's samples ended, or else at random. */
static void find_starts(const struct task_entry *tasks, size_t count, struct scrub_share *share)
{
	struct progress last;
	random_bytes(share->starts, sizeof(share->starts));
	for (size_t i = 0; i < count; i++)
		if (task_is_full_scrub(&tasks[i].task) && decode(tasks[i].task.cursor, &last))
			memcpy(share->starts, last.share.starts, sizeof(share->starts));
}

/* A part that gets no task, because the list is full, is left to the scrub itself. */
static struct error *begin_round(struct op *op, struct task_run *run, struct progress *ret_progress)
{
	struct engine *engine = mail_store_engine(run->store);
	struct progress p = {
		.scrub = run->id, .is_ours = true, .share.arcs = {SCRUB_CIRCLE, SCRUB_CIRCLE}};
	struct task_entry *tasks;
	size_t count;
	TRY(count_parts(op, engine, &p.share.count));
	TRY(task_list(op, engine, &tasks, &count));
	find_starts(tasks, count, &p.share);
	*ret_progress = p;
	while (++p.share.number < p.share.count) {
		const struct task_request request = {.kind = SLICE(SCRUB_PART_KIND),
			.subject = subject_of(&op->arena, &p),
			.rate = run->task->rate,
			.input = encode(&op->arena, &p)};
		struct uuid id;
		struct error *err = find_part(op, tasks, count, &p)
					    ? NULL
					    : task_submit(op, engine, &request, &id);
		if (err && err->kind != ERR_LIMIT)
			return err;
	}
	/* The counts are reset, because a scrub that an earlier release began undivided starts
	 * again here. */
	memset(run->counts, 0, sizeof(run->counts));
	return NULL;
}

static void adopt(struct task_run *run, const struct task *ended, struct progress *p)
{
	uint64_t counts[TASK_COUNTS_MAX];
	struct progress theirs;
	struct slice findings = ended->findings, line;
	task_counts(ended, counts);
	for (size_t i = 0; i < TASK_COUNTS_MAX; i++)
		run->counts[i] += counts[i];
	while (findings.len) {
		slice_split(&findings, '\n', &line);
		task_add_finding(run, line);
	}
	run->findings_left_out += ended->findings_left_out;
	if (!decode(ended->cursor, &theirs))
		return;
	p->share.messages = theirs.share.messages;
	p->phases = theirs.phases;
	for (size_t i = 0; i < SAMPLE_COUNT; i++)
		p->share.arcs[i] = MIN_OF(p->share.arcs[i], theirs.share.arcs[i]);
}

/* Takes over a part once its task has ended. A part's task that no live node runs is cancelled. */
static struct error *claim(struct op *op, struct task_run *run, struct progress *p)
{
	struct engine *engine = mail_store_engine(run->store);
	struct task_entry *tasks;
	size_t count;
	TRY(task_list(op, engine, &tasks, &count));
	const struct task_entry *part = find_part(op, tasks, count, p);
	p->is_ours = !part || task_has_ended(&part->task);
	if (part && p->is_ours)
		adopt(run, &part->task, p);
	if (p->is_ours)
		return NULL;
	if (part->task.is_cancelling || part->task.lease_until_us > clock_realtime_us()) {
		clock_sleep_ns(LOOK_EVERY_NS);
		return NULL;
	}
	struct error *err = task_cancel(op, engine, part->id);
	/* These two errors mean that the part's task has ended meanwhile. */
	return err && (err->kind == ERR_INVALID || err->kind == ERR_NOT_FOUND) ? NULL : err;
}

/* Moves on to the next part. After the last part, each sample's start advances by the shortest arc
 * that any part has covered, so that the next scrub skips no account. */
static void end_part(struct progress *p)
{
	p->share.number++;
	for (size_t i = 0; i < SAMPLE_COUNT && p->share.number == p->share.count; i++)
		p->share.starts[i] += (uint32_t)p->share.arcs[i];
	p->share.messages = 0;
	p->is_ours = false;
	p->phases = SLICE_NONE;
}

struct error *task_scrub_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct progress p;
	bool part_has_more = true;
	if (run->task->subject.len || !mail_store_engine(run->store)->is_shared)
		return task_phases_step(op, run, ret_more);
	if (!decode(buf_as_slice(&run->cursor), &p))
		TRY(begin_round(op, run, &p));
	else if (p.is_ours)
		TRY(step_share(op, run, &p, &part_has_more));
	else if (p.share.number < p.share.count)
		TRY(claim(op, run, &p));
	if (!part_has_more)
		end_part(&p);
	*ret_more = p.share.number < p.share.count;
	task_set_cursor(run, encode(&op->arena, &p));
	return NULL;
}

/* ---- A part ---- */

struct part_work {
	uint64_t look_ns; /* when the part next checks that the scrub still runs */
};

static struct error *is_wanted(
	struct op *op, struct task_run *run, struct uuid scrub, bool *ret_is_wanted)
{
	struct task_entry entry;
	if (!run->own)
		run->own = HEAP_NEW(struct part_work);
	struct part_work *work = run->own;
	*ret_is_wanted = true;
	if (clock_monotonic_ns() < work->look_ns)
		return NULL;
	struct error *err = task_get(op, mail_store_engine(run->store), scrub, &entry);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	*ret_is_wanted = !err && !task_has_ended(&entry.task);
	work->look_ns = clock_monotonic_ns() + LOOK_EVERY_NS;
	return NULL;
}

struct error *task_scrub_part_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct progress p;
	if (!decode(run->cursor.len ? buf_as_slice(&run->cursor) : run->task->input, &p))
		return op_fail(op, ERR_CORRUPT, "the task's input cannot be decoded");
	TRY(is_wanted(op, run, p.scrub, ret_more));
	if (*ret_more)
		TRY(step_share(op, run, &p, ret_more));
	task_set_cursor(run, encode(&op->arena, &p));
	return NULL;
}

void task_scrub_part_end(struct task_run *run)
{
	free(run->own);
	run->own = NULL;
}
