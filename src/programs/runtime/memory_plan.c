#include "programs/runtime/memory_plan.h"

#include <unistd.h>

#include "node/ahead.h"
#include "base/confined/child.h"
#include "base/memory.h"
#include "base/metric.h"
#include "base/quantity.h"
#include "base/text_file.h"
#include "mail/store/snapshot_cache.h"
#include "jobs/migrate/imap/pool.h"

METRIC_GAUGE(limit_metric, "memory_limit_bytes",
	"The memory that caches and budgets are sized for (memory.limit); 0: none");

#define LIMIT_MIN MIB(128)

static const char *limit_text;
static uint64_t limit;

/* clang-format off */
const struct setting memory_settings[] = {
	{"memory.limit", SETTING_TEXT, &limit_text, .default_value = "auto",
		.help = "The memory that the server may plan with: a size, auto (that of the machine or its cgroup) or none. Caches and budgets that are not set are reduced to a share of it."},
	{"memory.per_operation", SETTING_BYTES, &memory_ceiling_bytes, .default_value = "0", .max = 1099511627776,
		.help = "A command or background step that holds more than this gets a temporary failure at its next read. 0 means unlimited. If it is not set, memory.limit determines it."},
	{"memory.mailbox_cache", SETTING_BYTES, &snapshot_cache_bytes, .default_value = "512 MiB", .min = MIB(1), .max = 1099511627776,
		.help = "Size of the cache for the UIDs and flags of mailboxes."},
	{},
};
/* clang-format on */

/* The memory limit divided by these gives the number of children and of concurrent delivery
 * attempts. A child for TLS or HTTPS takes about 0.6 MiB, so the children use a seventh of the
 * limit. Each attempt has one child at a time, and idle connections get the other children. */
#define BYTES_PER_CHILD MIB(4)
#define BYTES_PER_ATTEMPT MIB(5)

/* Each setting's default is the memory limit divided by `divisor`. With the children and
 * node/ahead.h, these take 88% of the limit. The rest is for the program, its sessions and their
 * commands. */
static const struct {
	const char *setting;
	uint64_t divisor;
} shares[] = {
	{"smtp.memory_budget", 4},
	{"jmap.cache_size", 8},
	{"memory.mailbox_cache", 16},
	{"commit.cache_size", 16},
	{"rocksdb.cache", 16},
	{"rocksdb.write_buffer", 32}, /* RocksDB has two such buffers */
	{"content.cache", 32},
	{"imap.sort_cache", 32},
	{"content.summary_cache", 64},
	{"search.open_files", 32 * MIB(1)},
	{"outbound.concurrency", BYTES_PER_ATTEMPT},
};

/* The default of memory.per_operation is raised to fit this many copies of each of these inputs. */
static const struct {
	const char *setting;
	uint64_t copies;
} inputs[] = {
	{"smtp.max_message", 8},
	{"imap.max_message", 8},
	{"imap.max_append", 4},
	{"jmap.max_upload", 8},
	{"admin.max_message", 8},
	{"import.max_message", 8},
	{"backup.pack_size", 8},
};

/* A file that is missing, or says "max", sets no limit. */
static uint64_t limit_along(struct op *op, const char *mount, struct slice path, const char *file)
{
	uint64_t lowest = UINT64_MAX, bytes;
	struct slice text;
	for (size_t end = 0; end <= path.len; end++)
		if ((end == path.len || AT(path, end) == '/') &&
			!text_file_read(op,
				arena_printf(
					&op->arena, "%s%.*s/%s", mount, (int)end, path.ptr, file),
				KIB(4), &text) &&
			slice_parse_u64(slice_trim(text), &bytes))
			lowest = MIN_OF(lowest, bytes);
	return lowest;
}

uint64_t cgroup_memory_limit(struct op *op, const char *mount, struct slice membership)
{
	static const struct {
		struct slice controller;
		const char *file;
	} kinds[] = {
		{SLICE_INIT(""), "memory.max"}, {SLICE_INIT(""), "memory.high"},
		{SLICE_INIT("memory"), "memory.limit_in_bytes"}, /* cgroup v1 */
	};
	uint64_t lowest = UINT64_MAX;
	for (struct slice path, number, controller; slice_split(&membership, '\n', &path);) {
		if (!slice_split(&path, ':', &number) || !slice_split(&path, ':', &controller) ||
			!path.len)
			continue;
		const char *top =
			arena_printf(&op->arena, "%s/" SLICE_FMT, mount, SLICE_ARG(controller));
		for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
			uint64_t bytes = slice_equal(controller, kinds[i].controller)
						 ? limit_along(op, top, path, kinds[i].file)
						 : UINT64_MAX;
			lowest = MIN_OF(lowest, bytes);
		}
	}
	return lowest;
}

static uint64_t memory_of_machine(struct op *op)
{
	const uint64_t physical =
		(uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
	struct slice membership;
	if (text_file_read(op, "/proc/self/cgroup", KIB(64), &membership))
		return physical;
	const uint64_t of_cgroup = cgroup_memory_limit(op, "/sys/fs/cgroup", membership);
	return MAX_OF(MIN_OF(physical, of_cgroup), LIMIT_MIN);
}

static void plan_setting(void *context, const struct setting *row)
{
	const struct config *config = *(const struct config **)context;
	uint64_t *value = row->target;
	for (size_t i = 0; i < ARRAY_SIZE(shares); i++)
		if (strcmp(row->name, shares[i].setting) == 0 &&
			!config_is_set(config, row->name) && *value > limit / shares[i].divisor)
			*value = limit / shares[i].divisor;
	for (size_t i = 0; i < ARRAY_SIZE(inputs); i++)
		if (strcmp(row->name, inputs[i].setting) == 0 &&
			!config_is_set(config, "memory.per_operation") &&
			*value * inputs[i].copies > memory_ceiling_bytes)
			memory_ceiling_bytes = *value * inputs[i].copies;
}

void memory_plan_apply(const struct config *config)
{
	if (limit)
		config_each(config, plan_setting, &config);
}

struct error *memory_plan_make(struct op *op, const struct config *config)
{
	const struct slice text = slice_from_cstr(limit_text);
	limit = 0;
	if (slice_equal_nocase(text, SLICE("auto")))
		limit = memory_of_machine(op);
	else if (text.len && !slice_equal_nocase(text, SLICE("none")) &&
		 (quantity_parse_size(op, text, 1, &limit) || limit < LIMIT_MIN))
		return config_fault(op, config, "memory.limit",
			"must be auto, none, or a size of at least 128 MiB");
	if (!config_is_set(config, "memory.per_operation"))
		memory_ceiling_bytes = limit / 2;
	children_planned_max = limit ? limit / BYTES_PER_CHILD : SIZE_MAX;
	import_pool_plan(limit);
	ahead_plan(limit);
	metric_set(&limit_metric, (int64_t)limit);
	memory_plan_apply(config);
	return NULL;
}
