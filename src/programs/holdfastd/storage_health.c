/* Collects the health findings of the stores and the background loops. */

#include "programs/runtime/storage.h"

#include <sys/statvfs.h>

#include "base/clock.h"
#include "node/disk_room.h"
#include "base/health.h"
#include "storage/consistency/levels.h"
#include "programs/holdfastd/storage_work.h"
#include "programs/runtime/storage_monitor.h"
#include "programs/runtime/storage_postgresql.h"
#include "mail/store/content/held_content.h"

/* The health check's timeout for Cassandra, which is the only store that the check queries
 * directly. */
#define CASSANDRA_TIMEOUT_NS (3 * NS_PER_S)
#define INODES_ENOUGH ((fsfilcnt_t)100000)

static void find_levels(struct op *op, struct storage *storage, struct health_report *report)
{
	static const enum health_concern concerns[FALLBACK_KIND_COUNT] = {
		HEALTH_READ_LEVEL, HEALTH_WRITE_LEVEL, HEALTH_DELETE_LEVEL};
	struct levels_status status[FALLBACK_KIND_COUNT];
	levels_get_status(storage->engine, status);
	for (size_t i = 0; i < FALLBACK_KIND_COUNT; i++)
		if (status[i].in_force != status[i].primary)
			health_report_add(report, concerns[i],
				arena_printf(&op->arena,
					"%ss have used %s instead of %s for %llu s", status[i].kind,
					level_name(status[i].in_force),
					level_name(status[i].primary),
					(unsigned long long)(status[i].in_force_ms / 1000)));
}

static void find_consumers(struct op *op, struct storage *storage, struct health_report *report)
{
	struct consumer_status *status;
	size_t consumers;
	uint64_t letters = consumers_letters(storage->consumers);
	if (letters)
		health_report_add(report, HEALTH_EVENTS,
			arena_printf(&op->arena, "%llu dead letter%s: holdfastctl dead-letter list",
				(unsigned long long)letters, letters == 1 ? "" : "s"));
	consumers_status(op, storage->consumers, &status, &consumers);
	for (size_t i = 0; i < consumers; i++)
		if (status[i].gaps)
			health_report_add(report, HEALTH_EVENTS,
				arena_printf(&op->arena,
					"%s missed events of %llu accounts because their logs no "
					"longer "
					"reach its cursor (consumer-gap in the log)",
					status[i].name, (unsigned long long)status[i].gaps));
}

/* Warns while there is still time to make room. *ret_is_full: the embedded store refuses writes. */
static const char *find_disk(struct op *op, const struct storage *storage, bool *ret_is_full)
{
	*ret_is_full = false;
	struct statvfs disk;
	if (statvfs(storage->folder, &disk) < 0)
		return NULL;
	uint64_t left = (uint64_t)disk.f_bavail * disk.f_frsize;
	uint64_t least = rocksdb_limits.min_free_bytes;
	if (left >= disk_room_kept_bytes())
		return NULL;
	*ret_is_full = left < least && !storage->engine->is_shared;
	const char *rule =
		storage->engine->is_shared
			? "; make room"
			: arena_printf(&op->arena,
				  "; make room: imports, indexing and backups to this disk have "
				  "stopped, and "
				  "below %llu MiB (rocksdb.min_free) no mail is accepted",
				  (unsigned long long)(least >> 20));
	return arena_printf(&op->arena, "the disk is %sfull: %s has %llu MiB left%s",
		left < least ? "" : "nearly ", storage->folder, (unsigned long long)(left >> 20),
		rule);
}

/* Returns a finding if the disk is running out of inodes, or NULL. A file system that allocates
 * inodes on demand reports a total of 0, and gets no finding. */
static const char *find_inodes(struct op *op, const struct storage *storage)
{
	struct statvfs disk;
	if (statvfs(storage->folder, &disk) < 0 ||
		disk.f_favail >= MIN_OF(disk.f_files / 20, INODES_ENOUGH))
		return NULL;
	return arena_printf(&op->arena,
		"the disk is running out of inodes: %s has %llu left; remove files or enlarge the "
		"file system",
		storage->folder, (unsigned long long)disk.f_favail);
}

static void find_cassandra(struct op *op, struct storage *storage, struct health_report *report)
{
	struct slice *findings;
	size_t found;
	uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(op_time_left_ns(op), CASSANDRA_TIMEOUT_NS);
	cassandra_health(op, storage->cluster, &storage->cassandra, &findings, &found);
	op->deadline_ns = deadline_ns;
	health_report_add_all(report, HEALTH_STORAGE, findings, found);
}

bool storage_find_faults(struct op *op, struct storage *storage, struct health_report *report)
{
	size_t uncertain = ledger_length(storage->ledger);
	const char *outage = storage_find_outage(&op->arena, storage);
	bool is_full;
	const char *disk = find_disk(op, storage, &is_full);
	health_report_add_as(
		report, HEALTH_STORAGE, HEALTH_IS_LOCAL | (is_full ? HEALTH_IS_OUTAGE : 0), disk);
	health_report_add_as(report, HEALTH_STORAGE, HEALTH_IS_LOCAL, find_inodes(op, storage));
	health_report_add_as(report, HEALTH_STORAGE, HEALTH_IS_OUTAGE, outage);
	if (outage || is_full)
		return false;
	health_report_add(report, HEALTH_STORAGE,
		storage_find_standby_fault(
			&op->arena, storage, 3 * storage_probe_interval_ms * NS_PER_MS));
	if (uncertain)
		health_report_add(report, HEALTH_UNCERTAIN,
			arena_printf(&op->arena, "the outcome of %zu changes is not known yet",
				uncertain));
	if (search_is_failing(storage->search))
		health_report_add(report, HEALTH_INDEX,
			"search indexes cannot be written (index-behind in the log), "
			"so searches scan the messages");
	if (held_content_was_lost_lately())
		health_report_add(report, HEALTH_STORAGE,
			"in the last hour, the content of Sieve scripts, identities, or queued or "
			"quarantined mail was found missing; run `holdfastctl check`");
	find_consumers(op, storage, report);
	if (storage->cluster) {
		find_levels(op, storage, report);
		find_cassandra(op, storage, report);
	}
	health_report_add_signals(report);
	return true;
}
