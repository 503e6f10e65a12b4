#pragma once

/* Returns the disk space of deleted rows to the file system. The library does that only as a side
 * effect of later writes, so a quiet or full server would keep deleted mail for ever. */

#include <stdatomic.h>

#include "storage/engine/rocksdb/rocksdb_private.h"

struct rocksdb_compactor {
	rocksdb_t *db;
	const char *directory;
	rocksdb_column_family_handle_t *rows;
	rocksdb_column_family_handle_t *large; /* its values are in blob files */
	_Atomic uint64_t deleted_rows; /* rows deleted in `rows` since its last compaction */
	atomic_bool skips_expiry;
	atomic_bool is_running;
};

/* The expiry filter for the `large` family. The library reads every blob for a filter, so the
 * compactor turns it off for the passes that rewrite only some of them. */
rocksdb_compactionfilterfactory_t *rocksdb_large_filters(struct rocksdb_compactor *compactor);

/* The free space that writing the memtables to disk may need. */
uint64_t rocksdb_flush_bytes(const struct rocksdb_compactor *compactor);

/* Writes the memtables to disk, after which the WAL is empty. */
MUST_CHECK struct error *rocksdb_flush_all(
	struct op *op, const struct rocksdb_compactor *compactor);

/* See engine_compact. */
MUST_CHECK struct error *rocksdb_compact(struct op *op, struct rocksdb_compactor *compactor,
	const struct engine_compaction *request);
