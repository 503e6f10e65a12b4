/* The delivery history of queued mail, for traces. The history outlives the mail, and the queue
 * decides nothing by it. */

#include <stdlib.h>

#include "base/clock.h"
#include "base/keyed_hash.h"
#include "format/summary.h"
#include "mta/queue/internal.h"

/* After this many deferrals, each further one replaces the last. */
#define DEFERRALS_KEPT 10
#define MAILS_MAX 32
#define ROWS_MAX 2000

struct uuid queue_name_of_message_id(struct slice message_id, bool is_keyed)
{
	struct uuid name = {0};
	uint64_t hash = message_id_hash(message_id);
	hash = is_keyed ? keyed_hash_u64(hash) : hash;
	for (size_t i = 0; i < sizeof(hash); i++)
		name.bytes[sizeof(name.bytes) - 1 - i] = (uint8_t)(hash >> 8 * i);
	return name;
}

void history_put_link(struct mutations *out, struct uuid name, struct uuid mail)
{
	struct arena *arena = out->arena;
	mutations_put(out, &queue_event_table, key_id(arena, name),
		key_id_row(arena, QUEUE_LINK, mail),
		row_encode_in(arena, &queue_link_row, &(struct queue_link){0}),
		clock_realtime_us());
}

void history_put_event(struct mutations *out, const struct queue *queue, struct queue_item *item,
	const struct queue_recipient *changed, size_t count, struct slice tls)
{
	struct arena *arena = out->arena;
	const struct queue_event event = {.at_us = clock_realtime_us(),
		.node = slice_from_cstr(queue->node_name),
		.attempt = item->group.attempts,
		.tls = tls,
		.login = item->envelope.login,
		.recipients = recipients_encode(arena, changed, count)};
	mutations_put(out, &queue_event_table, key_id(arena, item->id),
		key_queue_event(arena, item->number, item->group.events),
		row_encode_in(arena, &queue_event_row, &event), event.at_us);
	bool is_kept = item->group.events < DEFERRALS_KEPT;
	for (size_t i = 0; i < count; i++)
		is_kept |= changed[i].state != QUEUE_PENDING;
	item->group.events += is_kept;
}

static void add_mail(struct queue_history *history, struct uuid id)
{
	for (size_t i = 0; i < history->mail_count; i++)
		if (uuid_equal(history->mails[i], id))
			return;
	if (history->mail_count < MAILS_MAX)
		history->mails[history->mail_count++] = id;
}

static struct error *read_name(struct op *op, struct engine *engine, struct uuid name,
	struct queue_history *history, struct buf *steps)
{
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &queue_event_table, key_id(&op->arena, name), SLICE_NONE,
		SLICE_NONE, ROWS_MAX, false, READ_NORMAL, &rows));
	for (const struct engine_row *row = rows.rows; row < rows.rows + rows.count; row++) {
		struct queue_step step = {.mail = name};
		if (AT(row->key, 0) == QUEUE_LINK) {
			if (uuid_from_slice(slice_from(row->key, 1), &step.mail))
				add_mail(history, step.mail);
			continue;
		}
		struct error *err = row_decode(op, &queue_event_row, row->value, &step.event);
		if (!err)
			err = recipients_decode(
				op, step.event.recipients, &step.recipients, &step.recipient_count);
		if (engine_skip_damaged(op, &queue_event_table, err))
			continue;
		TRY(err);
		buf_append(steps, slice_of(&step, sizeof(step)));
	}
	return NULL;
}

static int compare_steps(const void *a, const void *b)
{
	const struct queue_step *left = a, *right = b;
	return (left->event.at_us > right->event.at_us) - (left->event.at_us < right->event.at_us);
}

struct error *queue_history(
	struct op *op, struct queue *queue, struct uuid name, struct queue_history *ret_history)
{
	struct queue_history history = {.mails = ARENA_ARRAY(&op->arena, struct uuid, MAILS_MAX)};
	struct buf steps = buf_in(&op->arena);
	add_mail(&history, name);
	for (size_t i = 0; i < history.mail_count; i++)
		TRY(read_name(op, queue->engine, history.mails[i], &history, &steps));
	history.steps = (struct queue_step *)(void *)steps.ptr;
	history.step_count = steps.len / sizeof(struct queue_step);
	if (history.step_count)
		qsort(history.steps, history.step_count, sizeof(*history.steps), compare_steps);
	*ret_history = history;
	return NULL;
}
