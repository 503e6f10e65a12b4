#include "storage/cluster/trail.h"

#include <stdlib.h>

#include "base/clock.h"
#include "storage/schema/cluster.h"

/* The size limit of one row, which is one node's write for one minute: about 180 events. */
#define EVENTS_BYTES KIB(20)
#define ROWS_MAX 10000
#define MINUTE_US (60 * US_PER_S)

/* Events are partitioned by the minute in the operation's id, so that all of one operation are
 * together. */
static uint32_t minute_of(struct uuid operation)
{
	return (uint32_t)(uuid_made_at_us(operation) / MINUTE_US);
}

/* ---- Publishing ---- */

static void put_event(struct buf *out, const struct step_event *note)
{
	buf_append(out, uuid_as_slice(&note->op));
	buf_append(out, uuid_as_slice(&note->account));
	buf_u64(out, note->at_us);
	buf_slice(out, slice_from_cstr(note->step));
	buf_slice(out, slice_from_cstr(note->outcome));
	buf_varint(out, note->attempt);
	buf_varint(out, note->uid);
	buf_varint(out, note->modseq);
	buf_u64(out, note->name_hash);
}

static struct slice text_or_none(const char *text)
{
	return text ? slice_from_cstr(text) : SLICE_NONE;
}

/* The consistency levels go in a separate column, so that older releases can still parse the
 * events. */
static void put_sent(struct buf *out, const struct op_sent *sent)
{
	buf_slice(out, text_or_none(sent->kind));
	buf_slice(out, text_or_none(sent->level));
	buf_slice(out, text_or_none(sent->failed));
	buf_slice(out, text_or_none(sent->serial));
}

/* Moves the events of one minute from the array into the row. Returns how many remain. */
static size_t put_minute(struct arena *arena, struct step_event *notes, size_t count,
	uint32_t minute, struct node_steps *row)
{
	struct buf out = buf_in(arena);
	struct buf sent = buf_in(arena);
	struct buf details = buf_in(arena);
	size_t left = 0;
	for (int pass = 0; pass < 2; pass++)
		for (size_t i = 0; i < count; i++) {
			bool is_first = notes[i].attempt > 1;
			if (is_first != !pass || minute_of(notes[i].op) != minute)
				continue;
			if (out.len + sent.len + details.len >= EVENTS_BYTES) {
				row->left_out++;
				continue;
			}
			put_event(&out, &notes[i]);
			put_sent(&sent, &notes[i].sent);
			buf_slice(&details, slice_from_cstr(notes[i].detail));
		}
	for (size_t i = 0; i < count; i++)
		if (minute_of(notes[i].op) != minute)
			notes[left++] = notes[i];
	row->notes = buf_as_slice(&out);
	row->sent = buf_as_slice(&sent);
	row->details = buf_as_slice(&details);
	return left;
}

struct error *trail_publish(struct op *op, struct engine *engine, struct uuid node,
	struct slice name, uint64_t *inout_noted)
{
	struct arena *arena = &op->arena;
	struct step_event *notes;
	uint64_t now_us = clock_realtime_us();
	uint64_t noted = *inout_noted;
	size_t count = steps_since(arena, &noted, &notes);
	struct mutations rows = {.arena = arena};
	while (count) {
		struct node_steps row = {.name = name};
		uint32_t minute = minute_of(notes[0].op);
		count = put_minute(arena, notes, count, minute, &row);
		mutations_put(&rows, &node_table, key_shard(arena, 1, minute),
			key_node_steps(arena, node, now_us),
			row_encode_in(arena, &node_steps_row, &row), now_us);
	}
	if (rows.count)
		TRY(engine_write(engine, op, rows.items, rows.count, RELAXED));
	*inout_noted = noted;
	return NULL;
}

/* ---- Finding ---- */

static struct uuid read_id(struct reader *reader)
{
	struct uuid id = {0};
	struct slice bytes = reader_bytes(reader, sizeof(id.bytes));
	if (bytes.len == sizeof(id.bytes))
		memcpy(id.bytes, SPAN(bytes, 0, sizeof(id.bytes)), sizeof(id.bytes));
	return id;
}

static struct step_event read_event(struct arena *arena, struct reader *reader)
{
	struct step_event note = {.op = read_id(reader), .account = read_id(reader)};
	note.at_us = reader_u64(reader);
	note.step = arena_cstr(arena, reader_slice(reader));
	note.outcome = arena_cstr(arena, reader_slice(reader));
	note.attempt = (unsigned)reader_varint(reader);
	note.uid = (uint32_t)reader_varint(reader);
	note.modseq = reader_varint(reader);
	note.name_hash = reader_u64(reader);
	return note;
}

static const char *read_text(struct arena *arena, struct reader *reader)
{
	struct slice text = reader_slice(reader);
	return text.len ? arena_cstr(arena, text) : NULL;
}

static struct op_sent read_sent(struct arena *arena, struct reader *reader)
{
	struct op_sent sent = {.kind = read_text(arena, reader)};
	sent.level = read_text(arena, reader);
	sent.failed = read_text(arena, reader);
	sent.serial = read_text(arena, reader);
	return sent;
}

static bool is_same(const struct step_event *one, const struct step_event *other)
{
	return one->at_us == other->at_us && uuid_equal(one->account, other->account) &&
	       strcmp(one->step, other->step) == 0 && strcmp(one->outcome, other->outcome) == 0 &&
	       strcmp(one->detail, other->detail) == 0;
}

/* Skips duplicates, which a retried write can cause. */
static void add_event(struct buf *found, const struct step_event *note)
{
	for (size_t at = 0; at < found->len; at += sizeof(*note)) {
		struct step_event other;
		LOAD(&other, *found, at);
		if (is_same(note, &other))
			return;
	}
	buf_append(found, slice_of((const char *)note, sizeof(*note)));
}

static struct error *read_row(struct op *op, struct slice value, struct uuid operation,
	struct buf *found, uint64_t *left_out)
{
	struct node_steps row;
	TRY(row_decode(op, &node_steps_row, value, &row));
	const char *node = arena_cstr(&op->arena, row.name);
	struct reader reader = reader_of(row.notes);
	struct reader sent = reader_of(row.sent);
	struct reader details = reader_of(row.details);
	*left_out += row.left_out;
	while (reader.rest.len && !reader.failed) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct step_event note = read_event(&op->arena, &reader);
		note.sent = read_sent(&op->arena, &sent);
		struct slice detail =
			slice_range(reader_slice(&details), 0, sizeof(note.detail) - 1);
		if (detail.len)
			COPY_BYTES(note.detail, sizeof(note.detail), detail);
		note.node = node;
		if (!reader.failed && uuid_equal(note.op, operation))
			add_event(found, &note);
		else
			arena_release(&op->arena, mark);
	}
	return reader.failed ? op_fail(op, ERR_CORRUPT, "a node's trace events are truncated")
			     : NULL;
}

/* Sorts events by time, and then by attempt, because two attempts can have the same timestamp. */
static int by_time(const void *one, const void *other)
{
	const struct step_event *a = one, *b = other;
	if (a->at_us != b->at_us)
		return a->at_us > b->at_us ? 1 : -1;
	return (a->attempt > b->attempt) - (a->attempt < b->attempt);
}

struct error *trail_find(struct op *op, struct engine *engine, struct uuid operation,
	struct step_event **ret_notes, size_t *ret_count, uint64_t *ret_left_out)
{
	struct engine_rows rows;
	struct buf found = buf_in(&op->arena);
	uint64_t left_out = 0;
	TRY(engine_scan(engine, op, &node_table, key_shard(&op->arena, 1, minute_of(operation)),
		SLICE_NONE, SLICE_NONE, ROWS_MAX, false, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++)
		TRY(read_row(op, rows.rows[i].value, operation, &found, &left_out));
	size_t count = found.len / sizeof(struct step_event);
	*ret_notes = ARENA_ARRAY(&op->arena, struct step_event, count + 1);
	COPY_BYTES(*ret_notes, (count + 1) * sizeof(**ret_notes), buf_as_slice(&found));
	qsort(*ret_notes, count, sizeof(**ret_notes), by_time);
	*ret_count = count;
	*ret_left_out = left_out;
	return NULL;
}
