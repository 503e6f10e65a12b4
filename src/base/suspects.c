/* The mapped file is a hash table of fixed size, with a slot for each item and step. A slot counts
 * the threads that are working on the item, and the crashes during which it was in use. If the
 * server starts and finds the file still marked as running, it adds a crash to every slot that was
 * in use. That blames harmless items too, so an item's count is reset once it gets through its
 * step. Suspects run one at a time, so that the next crash is blamed on only one of them. */

#include "base/suspects.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/clock.h"
#include "base/crash.h"
#include "base/log.h"
#include "base/sync.h"

#define MAGIC UINT64_C(0x314b524f57464800)
#define BUCKETS 512
#define BUCKET_SLOTS 16
/* A suspect that waits for a slow peer holds up the others for no longer than this. */
#define TURN_NS (10 * NS_PER_S)
/* One command may read a message without harm, and the next may crash on it. So a successful read
 * resets a message's crash count only if the last crash is at least this long ago. */
#define READING_CLEARS_US (3600 * US_PER_S)

struct suspect_slot {
	struct uuid id;
	uint8_t step;
	uint8_t crashes;
	uint16_t workers;
};

struct record {
	uint64_t magic;
	uint64_t is_running;
	uint64_t last_crash_us;
	struct suspect_slot slots[BUCKETS * BUCKET_SLOTS];
	uint64_t version; /* a hash of the server's version */
	/* The senders of the latest mails that had their last attempt at intake. */
	uint64_t sender_count;
	struct named_sender {
		struct uuid id;
		char address[256];
	} senders[64];
};

static const char *const step_names[] = {[SUSPECT_QUEUE] = "queue",
	[SUSPECT_INDEX] = "index",
	[SUSPECT_ATTACHMENTS] = "attachments",
	[SUSPECT_REPORT] = "report",
	[SUSPECT_INTAKE] = "intake",
	[SUSPECT_EVENT] = "event",
	[SUSPECT_APPEND] = "append",
	[SUSPECT_READING] = "reading"};

static struct mutex lock = MUTEX_INIT;
static struct condition turn_ended;
static struct record *record;
static uint64_t turn, turn_ends_ns;
static _Thread_local uint64_t own_turn;
static _Thread_local unsigned own_steps;
static _Thread_local struct {
	const struct op *op; /* NULL: the thread is not reading a message */
	struct suspect_guard guard;
} reading;

static void forget_crashes(void)
{
	for (size_t i = 0; record && i < ARRAY_SIZE(record->slots); i++)
		record->slots[i].crashes = 0;
}

static void note_crash(struct op *op)
{
	uint64_t count = 0;
	for (size_t i = 0; i < ARRAY_SIZE(record->slots); i++) {
		struct suspect_slot *slot = &record->slots[i];
		count += slot->workers != 0;
		slot->crashes += slot->workers != 0;
		slot->workers = 0;
	}
	record->last_crash_us = clock_realtime_us();
	log_info(op, "unclean-end-found", FIELD_U64("suspects", count));
}

struct error *suspects_open(struct op *op, const char *path, const char *version)
{
	int file = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	/* Allocate the blocks now, because on a full disk a write to a hole in the mapping would
	 * crash the server. */
	int failure = file < 0 ? errno : posix_fallocate(file, 0, sizeof(*record));
	void *mapped =
		failure ? NULL
			: mmap(NULL, sizeof(*record), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
	if (mapped == MAP_FAILED)
		failure = errno;
	if (file >= 0)
		close(file);
	if (failure || !mapped)
		return op_fail(op, ERR_UNAVAILABLE, "%s: %s", path, strerror(failure));
	AUTO_LOCK(&lock);
	condition_init(&turn_ended);
	record = mapped;
	if (record->magic != MAGIC)
		memset(record, 0, sizeof(*record));
	if (record->is_running)
		note_crash(op);

	const uint64_t version_hash = XXH3_64bits(version, strlen(version));
	if (record->version != version_hash)
		forget_crashes();
	record->version = version_hash;
	record->magic = MAGIC;
	record->is_running = true;
	return NULL;
}

void suspects_close(void)
{
	AUTO_LOCK(&lock);
	if (!record)
		return;
	record->is_running = false;
	munmap(record, sizeof(*record));
	condition_done(&turn_ended);
	record = NULL;
}

uint64_t suspects_last_crash_us(void)
{
	AUTO_LOCK(&lock);
	return record ? record->last_crash_us : 0;
}

/* Returns the item's slot, or NULL. If the item has none and `makes` is set, it gets the bucket's
 * idle slot with the fewest crashes. */
static struct suspect_slot *find_slot(enum suspect_step step, struct uuid id, bool makes)
{
	if (!record)
		return NULL;
	struct suspect_slot
		*bucket = &record->slots[XXH3_64bits(&id, sizeof(id)) % BUCKETS * BUCKET_SLOTS],
		*spare = NULL;
	for (struct suspect_slot *slot = bucket; slot < bucket + BUCKET_SLOTS; slot++) {
		if (slot->step == step && uuid_equal(slot->id, id))
			return slot;
		if (makes && !slot->workers && (!spare || slot->crashes < spare->crashes))
			spare = slot;
	}
	if (spare)
		*spare = (struct suspect_slot){id, (uint8_t)step};
	return spare;
}

unsigned suspect_crashes(enum suspect_step step, struct uuid id)
{
	AUTO_LOCK(&lock);
	const struct suspect_slot *slot = find_slot(step, id, false);
	return slot ? slot->crashes : 0;
}

void suspect_forget(enum suspect_step step, struct uuid id)
{
	AUTO_LOCK(&lock);
	struct suspect_slot *slot = find_slot(step, id, false);
	if (slot)
		slot->crashes = 0;
}

static bool take_turn(struct suspect_guard *guard)
{
	/* Intake may run inside another suspect's step, such as a report, and then shares that
	 * step's turn. */
	if (guard->step == SUSPECT_INTAKE && own_turn == turn && turn_ends_ns)
		return true;

	const uint64_t until_ns = clock_monotonic_ns() + NS_PER_S;
	while (clock_monotonic_ns() < turn_ends_ns)
		if (!condition_wait_until(&turn_ended, &lock, until_ns))
			return false;
	turn_ends_ns = clock_monotonic_ns() + TURN_NS;
	guard->turn = own_turn = ++turn;
	return true;
}

static void note_sender(const struct suspect_guard *guard)
{
	struct named_sender *sender =
		&record->senders[record->sender_count++ % ARRAY_SIZE(record->senders)];
	sender->id = guard->id;
	(void)snprintf(
		sender->address, sizeof(sender->address), SLICE_FMT, SLICE_ARG(guard->sender));
}

enum suspect_verdict suspect_enter(struct suspect_guard *guard)
{
	suspect_end_reading(NULL);
	const unsigned here = suspect_crashes(guard->step, guard->id);
	guard->crashes = MAX_OF(guard->crashes, here);
	if (guard->crashes >= SUSPECT_CRASHES_MAX)
		return SUSPECT_SET_ASIDE;
	AUTO_LOCK(&lock);
	if (record && guard->crashes && !take_turn(guard))
		return SUSPECT_WAITS;
	guard->slot = find_slot(guard->step, guard->id, true);
	if (guard->slot) {
		guard->slot->workers++;
		own_steps++;
	}
	if (record && guard->sender.len && guard->crashes == SUSPECT_CRASHES_MAX - 1)
		note_sender(guard);
	crash_context.step = step_names[guard->step];
	return SUSPECT_RUNS;
}

bool suspect_await(struct suspect_guard *guard)
{
	enum suspect_verdict verdict = SUSPECT_WAITS;
	while (verdict == SUSPECT_WAITS)
		verdict = suspect_enter(guard);
	return verdict == SUSPECT_RUNS;
}

void suspect_leave(struct suspect_guard *guard)
{
	AUTO_LOCK(&lock);
	if (guard->slot && record) {
		guard->slot->workers--;
		own_steps--;
		if (guard->step != SUSPECT_READING ||
			(guard->slot->crashes &&
				clock_realtime_us() > record->last_crash_us + READING_CLEARS_US))
			guard->slot->crashes = 0;
		crash_context.step = NULL;
	}
	if (guard->turn && guard->turn == turn) {
		turn_ends_ns = 0;
		condition_broadcast(&turn_ended);
	}
	guard->slot = NULL;
	guard->turn = 0;
}

static const char refusal[] =
	"The message is set aside, because the server crashed while reading it";

const char *suspect_refusal(const struct error *err)
{
	while (err && err->cause)
		err = err->cause;
	return err && strcmp(err->message, refusal) == 0 ? refusal : NULL;
}

static struct error *refuse(struct op *op, struct uuid message)
{
	return op_wrap(op, op_fail(op, ERR_CORRUPT, "%s", refusal), "message %s",
		uuid_text(&op->arena, message));
}

struct error *suspect_begin_reading(struct op *op, struct uuid message)
{
	if (reading.op == op && uuid_equal(reading.guard.id, message))
		return NULL;
	suspect_end_reading(NULL);
	if (own_steps)
		return suspect_crashes(SUSPECT_READING, message) < SUSPECT_CRASHES_MAX
			       ? NULL
			       : refuse(op, message);

	/* A suspect must wait for its turn, and a thread that serves other clients may not wait. */
	if (op->may_not_wait && suspect_crashes(SUSPECT_READING, message))
		return op_wait(op);
	reading.guard = (struct suspect_guard){SUSPECT_READING, message, .sender = op->actor.name};
	if (!suspect_await(&reading.guard))
		return refuse(op, message);
	reading.op = op;
	return NULL;
}

void suspect_end_reading(const struct op *op)
{
	if (!reading.op || (op && op != reading.op))
		return;
	reading.op = NULL;
	suspect_leave(&reading.guard);
}

bool suspect_is_guarded(void)
{
	return own_steps;
}

struct uuid suspect_id_of(struct slice owner, struct slice bytes)
{
	const XXH128_hash_t hash =
		XXH3_128bits_withSeed(bytes.ptr, bytes.len, XXH3_64bits(owner.ptr, owner.len));
	struct uuid id;
	memcpy(&id, &hash, sizeof(id));
	return id;
}

void suspects_release(void)
{
	AUTO_LOCK(&lock);
	forget_crashes();
}

static const char *sender_of(struct uuid id)
{
	for (size_t i = 0; i < ARRAY_SIZE(record->senders); i++)
		if (uuid_equal(record->senders[i].id, id))
			return record->senders[i].address;
	return "";
}

/* Describes an item that is set aside. Returns NULL for the steps that report such items
 * themselves. */
static const char *describe(struct arena *arena, const struct suspect_slot *slot)
{
	if (slot->step == SUSPECT_INTAKE)
		return arena_printf(arena, "a mail from <%.255s> is deferred", sender_of(slot->id));
	if (slot->step == SUSPECT_APPEND)
		return arena_printf(
			arena, "a message uploaded by <%.255s> is refused", sender_of(slot->id));
	if (slot->step == SUSPECT_READING)
		return arena_printf(arena,
			"a stored message that <%.255s> asked for cannot be read",
			sender_of(slot->id));
	return NULL;
}

void suspects_find_faults(struct health_report *report)
{
	AUTO_LOCK(&lock);
	for (size_t i = 0; record && i < ARRAY_SIZE(record->slots); i++) {
		const struct suspect_slot *slot = &record->slots[i];
		const char *what =
			slot->crashes < SUSPECT_CRASHES_MAX ? NULL : describe(report->arena, slot);
		if (what)
			health_report_add_as(report, HEALTH_SERVICE, HEALTH_IS_LOCAL,
				arena_printf(report->arena,
					"%s, because the server crashed on it %d times (id %s in "
					"the "
					"log); report the crash, and then upgrade or run "
					"holdfastctl "
					"suspects release",
					what, SUSPECT_CRASHES_MAX,
					uuid_text(report->arena, slot->id)));
	}
}
