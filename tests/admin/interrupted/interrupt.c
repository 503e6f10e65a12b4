/* Linked into holdfastd-interrupted. It records the requests to the stores that serve a client, a
 * task or the start, and fails one of them. faults.py controls it through the file that
 * HOLDFAST_FAULTS names.
 */

#include <execinfo.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/background.h"
#include "base/clock.h"
#include "storage/blob/blob_defaults.h"
#include "storage/blob/blob_verified.h"
#include "storage/engine/rocksdb/rocksdb.h"

#define REQUESTS_MAX 30000
#define FRAMES_MAX 48

enum fault {
	FAULT_OFF,
	FAULT_NONE, /* requests are only recorded */
	FAULT_REFUSED,
	FAULT_UNCERTAIN_APPLIED,
	FAULT_UNCERTAIN_NOT_APPLIED,
	FAULT_MISSING,
	FAULT_DAMAGED,
	FAULT_DELAYED, /* until the test ends the fault; the request has then timed out */
};

enum access { ROW_READ, ROW_WRITE, CONTENT_READ, CONTENT_WRITE };

enum threads { THREADS_OF_CLIENTS = 1, THREADS_OF_TASKS = 2, THREAD_OF_START = 4 };

/* All members are 64 bits wide, because faults.py reads this as an array. */
static struct control {
	_Atomic int64_t fault;
	_Atomic int64_t caller;     /* of the request that fails */
	_Atomic int64_t countdown;  /* that caller's requests, up to the one that fails */
	_Atomic int64_t stays_down; /* later requests are refused, so no outcome can be resolved */
	_Atomic int64_t watched;    /* enum threads */
	_Atomic int64_t holds_background; /* no background thread begins its work */
	_Atomic int64_t count;
	_Atomic int64_t writes; /* that reached the engine */
	struct {
		int64_t access;
		int64_t caller; /* a hash of the call stack */
	} requests[REQUESTS_MAX];
} * control;

static const struct engine_ops *real;
static const struct blob_ops *real_content;

/* Background work goes on undisturbed, because it is what must finish an interrupted request. */
static bool is_watched_thread(void)
{
	static const char *const serving[] = {
		"admin", "add-users", "quick", "store", "bulk", "deliver"};
	char name[16] = "";
	if (gettid() == getpid())
		return control->watched & THREAD_OF_START;
	pthread_getname_np(pthread_self(), name, sizeof(name));
	for (size_t i = 0; i < ARRAY_SIZE(serving); i++)
		if (slice_starts_with(slice_from_cstr(name), slice_from_cstr(serving[i])))
			return control->watched & THREADS_OF_CLIENTS;
	return control->watched & THREADS_OF_TASKS &&
	       slice_starts_with(slice_from_cstr(name), SLICE("task")) &&
	       strcmp(name, "task-keeper") != 0;
}

/* Only the offset within a page is the same in each run of the program. */
static int64_t hash_caller(void)
{
	void *frames[FRAMES_MAX];
	uint64_t hash = 0;
	for (int i = backtrace(frames, FRAMES_MAX); i-- > 0;)
		hash = hash * 1000003 + (uintptr_t)frames[i] % 4096;
	return (int64_t)hash;
}

static enum fault next_fault(enum access access)
{
	const enum fault planned = control ? (enum fault)control->fault : FAULT_OFF;
	if (planned == FAULT_OFF || !is_watched_thread())
		return FAULT_NONE;

	const int64_t number = ++control->count, caller = hash_caller();
	if (planned == FAULT_NONE && number <= REQUESTS_MAX) {
		control->requests[number - 1].access = access;
		control->requests[number - 1].caller = caller;
	}

	const bool has_failed = control->countdown <= 0;
	const bool fails = !has_failed && caller == control->caller && !--control->countdown;
	enum fault fault = fails ? planned : FAULT_NONE;
	if ((fails && access == ROW_READ && planned != FAULT_DELAYED) ||
		(has_failed && control->stays_down))
		fault = FAULT_REFUSED;
	control->writes +=
		access == ROW_WRITE && (fault == FAULT_NONE || fault == FAULT_UNCERTAIN_APPLIED);
	return fault;
}

static struct error *fail(struct op *op, enum fault fault)
{
	while (fault == FAULT_DELAYED && control->fault == FAULT_DELAYED)
		clock_sleep_ns(NS_PER_MS);
	if (fault == FAULT_DELAYED)
		return op_fail(op, ERR_TIMEOUT, "injected delay");
	if (fault == FAULT_MISSING)
		return op_fail(op, ERR_NOT_FOUND, "injected absence");
	if (fault == FAULT_DAMAGED)
		return op_fail(op, ERR_CORRUPT, "injected damage");
	return fault == FAULT_REFUSED ? op_fail(op, ERR_UNAVAILABLE, "injected refusal")
				      : op_fail(op, ERR_UNCERTAIN, "injected uncertainty");
}

static struct error *admit_read(struct op *op)
{
	const enum fault fault = next_fault(ROW_READ);
	return fault == FAULT_NONE ? NULL : fail(op, fault);
}

static struct error *get(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, enum read_level level, bool *ret_found,
	struct engine_row *ret_row)
{
	TRY(admit_read(op));
	return real->get(engine, op, table, partition, key, level, ret_found, ret_row);
}

static struct error *get_many(struct engine *engine, struct op *op, struct engine_read *reads,
	size_t count, enum read_level level)
{
	TRY(admit_read(op));
	return real->get_many(engine, op, reads, count, level);
}

static struct error *scan(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	TRY(admit_read(op));
	return real->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows);
}

static struct error *partitions(struct engine *engine, struct op *op, const struct table *table,
	struct slice after, size_t limit, struct slice **ret_partitions, size_t *ret_count)
{
	TRY(admit_read(op));
	return real->partitions(engine, op, table, after, limit, ret_partitions, ret_count);
}

static struct error *write_rows(struct engine *engine, struct op *op,
	const struct mutation *mutations, size_t count, enum engine_durability durability)
{
	const enum fault fault = next_fault(ROW_WRITE);
	if (fault == FAULT_NONE || fault == FAULT_UNCERTAIN_APPLIED)
		TRY(real->write(engine, op, mutations, count, durability));
	return fault == FAULT_NONE ? NULL : fail(op, fault);
}

static struct error *compare_and_set(
	struct engine *engine, struct op *op, const struct cas *cas, struct slice *ret_current)
{
	const enum fault fault = next_fault(ROW_WRITE);
	if (fault == FAULT_NONE || fault == FAULT_UNCERTAIN_APPLIED)
		TRY(real->cas(engine, op, cas, ret_current));
	return fault == FAULT_NONE ? NULL : fail(op, fault);
}

static struct error *put_content(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice content, struct slice sha256, struct mutations *staged)
{
	const enum fault fault = next_fault(CONTENT_WRITE);
	return fault == FAULT_NONE ? real_content->put(store, op, id, content, sha256, staged)
				   : fail(op, fault);
}

static struct error *read_content(struct blob_store *store, struct op *op, struct blob_id id,
	uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	const enum fault fault = next_fault(CONTENT_READ);
	if (fault != FAULT_NONE)
		return fail(op, fault);
	if (real_content->read != blob_read_via_many)
		return real_content->read(store, op, id, offset, length, ret_bytes);

	/* blob_read_via_many() would call the `read_many` that this file has removed. */
	struct blob_part part = {.id = id, .offset = offset, .length = length};
	real_content->read_many(store, op, &part, 1);
	*ret_bytes = part.bytes;
	return part.err;
}

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's option --wrap chooses these names. */
__typeof__(rocksdb_engine_open) __real_rocksdb_engine_open, __wrap_rocksdb_engine_open;

struct error *__wrap_rocksdb_engine_open(struct op *op, const char *directory,
	const struct rocksdb_limits *limits, struct rocksdb_owner owner, struct engine **ret_engine)
{
	TRY(__real_rocksdb_engine_open(op, directory, limits, owner, ret_engine));
	struct engine *engine = *ret_engine;
	static struct engine_ops ops;
	const char *path = getenv("HOLDFAST_FAULTS"); /* NOLINT(concurrency-mt-unsafe) */
	assert(path);
	const int file = open(path, O_RDWR | O_CLOEXEC);
	if (!control)
		control = mmap(NULL, sizeof(*control), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
	assert(file >= 0 && control != MAP_FAILED);
	close(file);

	/* A backup opens a checkpoint as a second store, which is left alone. */
	if (!real) {
		real = engine->ops;
		ops = *real;
		ops.get = get;
		ops.get_many = real->get_many ? get_many : NULL;
		ops.scan = scan;
		ops.partitions = partitions;
		ops.write = write_rows;
		ops.cas = compare_and_set;
		engine->ops = &ops;
	}
	return NULL;
}

struct held_thread {
	void *(*run)(void *);
	void *argument;
};

static void *run_when_released(void *argument)
{
	const struct held_thread thread = *(struct held_thread *)argument;
	free(argument);
	while (control && control->holds_background)
		clock_sleep_ns(5 * NS_PER_MS);
	return thread.run(thread.argument);
}

__typeof__(background_start) __real_background_start, __wrap_background_start;

void __wrap_background_start(
	pthread_t *ret_thread, const char *name, void *(*run)(void *), void *argument)
{
	struct held_thread *thread = HEAP_NEW(struct held_thread);
	*thread = (struct held_thread){run, argument};
	__real_background_start(ret_thread, name, run_when_released, thread);
}

__typeof__(blob_verified_new) __real_blob_verified_new, __wrap_blob_verified_new;

struct blob_store *__wrap_blob_verified_new(struct blob_store *inner, struct engine *engine)
{
	static struct blob_ops ops;
	if (!real_content) {
		real_content = inner->ops;
		ops = *real_content;
		ops.put = put_content;
		ops.read = read_content;
		ops.read_many = NULL;
		inner->ops = &ops;
	}
	return __real_blob_verified_new(inner, engine);
}

/* A move waits a second for the other nodes. There are none, and it is repeated for each fault. */
void __real_clock_sleep_ns(uint64_t duration_ns);
void __wrap_clock_sleep_ns(uint64_t duration_ns);
void __wrap_clock_sleep_ns(uint64_t duration_ns)
{
	__real_clock_sleep_ns(MIN_OF(duration_ns, 10 * NS_PER_MS));
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* These tests start thousands of servers and cut no power, so they need not wait for the disk. */
int fsync(int fd)
{
	return 0;
}

int fdatasync(int fildes)
{
	return 0;
}
