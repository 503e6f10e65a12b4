/* Collects the health findings of the stores and the background loops. */

#include "runtime/storage.h"

#include <sys/statvfs.h>

#include "base/clock.h"
#include "base/health.h"
#include "consistency/levels.h"
#include "holdfastd/storage_work.h"

#define FAULTS_MOST 64
/* The only store that is asked while the caller waits. */
#define CASSANDRA_TIMEOUT_NS (3 * NS_PER_S)

static void find_levels(struct op *op, struct storage *storage, struct slice *list, size_t *count)
{
	struct levels_status status[FALLBACK_KIND_COUNT];
	levels_get_status(storage->engine, status);
	for (size_t i = 0; i < FALLBACK_KIND_COUNT; i++)
		if (status[i].in_force != status[i].primary)
			list[(*count)++] = slice_from_cstr(arena_printf(&op->arena,
				"%ss have used %s instead of %s for %llu s", status[i].kind,
				level_name(status[i].in_force), level_name(status[i].primary),
				(unsigned long long)(status[i].in_force_ms / 1000)));
}

static void find_consumers(
	struct op *op, struct storage *storage, struct slice *list, size_t *count)
{
	struct consumer_status *status;
	size_t consumers;
	uint64_t letters = consumers_letters(storage->consumers);
	if (letters)
		list[(*count)++] = slice_from_cstr(
			arena_printf(&op->arena, "%llu dead letter%s: holdfastctl dead-letter list",
				(unsigned long long)letters, letters == 1 ? "" : "s"));
	consumers_status(op, storage->consumers, &status, &consumers);
	for (size_t i = 0; i < consumers; i++)
		if (status[i].gaps)
			list[(*count)++] = slice_from_cstr(arena_printf(&op->arena,
				"%s missed events of %llu accounts because their logs no longer "
				"reach its cursor (consumer-gap in the log)",
				status[i].name, (unsigned long long)status[i].gaps));
}

/* In time to make room, and when there is none. */
static const char *find_disk(struct op *op, const struct storage *storage)
{
	struct statvfs disk;
	if (statvfs(storage->folder, &disk) < 0)
		return NULL;
	uint64_t left = (uint64_t)disk.f_bavail * disk.f_frsize;
	uint64_t least = rocksdb_limits.min_free_bytes;
	if (left >= least * 4)
		return NULL;
	const char *rule =
		storage->cluster
			? ""
			: arena_printf(&op->arena,
				  "; below %llu MiB (rocksdb.min_free) no mail is accepted",
				  (unsigned long long)(least >> 20));
	return arena_printf(&op->arena, "the disk is %sfull: %s has %llu MiB left%s",
		left < least ? "" : "nearly ", storage->folder, (unsigned long long)(left >> 20),
		rule);
}

struct error *storage_find_faults(
	struct op *op, void *context, struct slice **ret_findings, size_t *ret_count)
{
	struct storage *storage = context;
	struct slice *list =
		ARENA_ARRAY(&op->arena, struct slice, FAULTS_MOST + STORAGE_FAULTS_MORE);
	size_t count = 0;
	size_t uncertain = ledger_length(storage->ledger);
	const char *disk = find_disk(op, storage);
	if (disk)
		list[count++] = slice_from_cstr(disk);
	if (uncertain)
		list[count++] = slice_from_cstr(arena_printf(
			&op->arena, "the outcome of %zu changes is not known yet", uncertain));
	if (search_is_failing(storage->search))
		list[count++] = SLICE("search indexes cannot be written (index-behind in the log), "
				      "so searches scan the messages");
	find_consumers(op, storage, list, &count);
	if (storage->cluster) {
		struct slice *findings;
		size_t found;
		find_levels(op, storage, list, &count);
		uint64_t deadline_ns = op->deadline_ns;
		op->deadline_ns =
			clock_monotonic_ns() + MIN_OF(op_time_left_ns(op), CASSANDRA_TIMEOUT_NS);
		cassandra_health(op, storage->cluster, &storage->cassandra, &findings, &found);
		op->deadline_ns = deadline_ns;
		for (size_t i = 0; i < found && count < FAULTS_MOST; i++)
			list[count++] = findings[i];
	}
	struct slice *signalled;
	size_t signals;
	health_findings(&op->arena, &signalled, &signals);
	for (size_t i = 0; i < signals && count < FAULTS_MOST; i++)
		list[count++] = signalled[i];
	*ret_findings = list;
	*ret_count = count;
	return NULL;
}
