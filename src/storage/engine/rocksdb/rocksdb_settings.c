#include "storage/engine/rocksdb/rocksdb.h"
#include "storage/engine/change_log.h"

struct rocksdb_limits rocksdb_limits;

/* clang-format off */
const struct setting rocksdb_settings[] = {
	{"rocksdb.write_buffer", SETTING_BYTES, &rocksdb_limits.write_buffer_bytes, .default_value = "32 MiB", .min = KIB(64), .max = MIB(4096),
		.help = "Size of the memtable that buffers writes."},
	{"rocksdb.cache", SETTING_BYTES, &rocksdb_limits.cache_bytes, .default_value = "128 MiB", .min = MIB(1), .max = MIB(1024) * 1024,
		.help = "Size of the block cache."},
	{"rocksdb.open_files", SETTING_NUMBER, &rocksdb_limits.open_files, .default_value = "2000", .min = 64, .max = 1000000,
		.help = "Maximum number of open database files. If it is not set, it is at most an eighth of the limit on file descriptors."},
	{"rocksdb.min_free", SETTING_BYTES, &rocksdb_limits.min_free_bytes, .default_value = "256 MiB", .min = 0, .max = MIB(1024) * 1024,
		.help = "Minimum free disk space. Below it, new mail gets a temporary failure, which leaves room for compaction."},
	{"rocksdb.change_log_max", SETTING_NUMBER, &change_log_max, .default_value = "10000000", .min = 100, .max = 1000000000,
		.help = "Maximum changed rows, of about 100 bytes each, that are logged for holdfastctl store copy. Beyond it, the copy must begin again."},
	{},
};
/* clang-format on */
