#include "node/steps.h"

#include "base/clock.h"
#include "base/sync.h"

/* Guards `ring` and the count of events. */
static struct mutex lock = MUTEX_INIT;
static struct step_event ring[STEPS_HELD]; /* under lock */
static uint64_t noted;                     /* events recorded since the start */

void steps_record(const struct step_event *note)
{
	uint64_t now_us = clock_realtime_us();
	AUTO_LOCK(&lock);
	struct step_event *place = &ring[noted++ % STEPS_HELD];
	*place = *note;
	place->at_us = now_us;
}

void steps_record_detail(const struct op *op, struct uuid account, const char *step,
	const char *outcome, struct slice detail)
{
	struct step_event note = {
		.op = op->id, .account = account, .step = step, .outcome = outcome};
	const size_t length = slice_truncate_utf8(detail, sizeof(note.detail) - 1).len;
	for (size_t i = 0; i < length; i++)
		note.detail[i] = (unsigned char)AT(detail, i) < ' ' ? ' ' : AT(detail, i);
	steps_record(&note);
}

size_t steps_since(struct arena *arena, uint64_t *inout_noted, struct step_event **ret_notes)
{
	AUTO_LOCK(&lock);
	size_t count = (size_t)MIN_OF(noted - *inout_noted, (uint64_t)STEPS_HELD);
	*ret_notes = ARENA_ARRAY(arena, struct step_event, count + 1);
	for (size_t i = 0; i < count; i++)
		(*ret_notes)[i] = ring[(noted - count + i) % STEPS_HELD];
	*inout_noted = noted;
	return count;
}

static bool is_of(const struct step_event *note, const struct uuid *ops, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (uuid_equal(note->op, ops[i]))
			return true;
	return false;
}

/* Lists the operations that have an event with this Message-ID hash. The caller holds `lock`. */
static size_t operations_of(uint64_t name_hash, struct uuid *ret_ops, size_t most)
{
	size_t count = 0;
	for (size_t i = 0; name_hash && i < MIN_OF(noted, STEPS_HELD) && count < most; i++)
		if (ring[i].name_hash == name_hash && !is_of(&ring[i], ret_ops, count))
			ret_ops[count++] = ring[i].op;
	return count;
}

#define OPERATIONS_MAX 32

size_t steps_find(struct arena *arena, const struct uuid *op, uint64_t name_hash,
	struct step_event **ret_notes)
{
	struct uuid ops[OPERATIONS_MAX];
	size_t count = 0;
	AUTO_LOCK(&lock);
	size_t op_count = op ? 1 : operations_of(name_hash, ops, OPERATIONS_MAX);
	if (op)
		ops[0] = *op;
	*ret_notes = NULL;
	for (uint64_t i = noted - MIN_OF(noted, STEPS_HELD); i < noted; i++)
		count += is_of(&ring[i % STEPS_HELD], ops, op_count);
	if (!count)
		return 0;
	*ret_notes = ARENA_ARRAY(arena, struct step_event, count);
	count = 0;
	for (uint64_t i = noted - MIN_OF(noted, STEPS_HELD); i < noted; i++)
		if (is_of(&ring[i % STEPS_HELD], ops, op_count))
			(*ret_notes)[count++] = ring[i % STEPS_HELD];
	return count;
}
