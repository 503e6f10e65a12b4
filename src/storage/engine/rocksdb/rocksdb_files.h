#pragma once

/* Lists the numbered files of a RocksDB directory, and measures the free space on its disk. */

#include "base/op.h"

struct rocksdb_file {
	uint64_t number;
	uint64_t size;
	const char *name;
	const char *path;
};

struct rocksdb_files {
	struct rocksdb_file *items; /* oldest first, in the arena */
	size_t count;
};

/* `suffix` is ".log" or ".blob". */
MUST_CHECK struct error *rocksdb_files_list(
	struct op *op, const char *directory, const char *suffix, struct rocksdb_files *ret_files);

MUST_CHECK struct error *rocksdb_free_space(
	struct op *op, const char *directory, uint64_t *ret_bytes);
