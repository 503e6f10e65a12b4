#pragma once

/* The embedded engine, which keeps all rows in one RocksDB database through the C API. A CAS locks
 * the partition and writes one batch; RocksDB lets concurrent batches share an fsync.
 *
 * After a background or write error in RocksDB (a failed write, flush or compaction), its memory
 * may disagree with the disk. Once a write reports such an error, the engine refuses all further
 * writes and asks its owner, once, to end the process. Opening the directory again verifies it. */

#include "base/setting.h"
#include "storage/engine/engine.h"

struct rocksdb_limits {
	uint64_t write_buffer_bytes;
	uint64_t cache_bytes;
	uint64_t open_files;
	uint64_t min_free_bytes; /* with less free disk space, writes are refused */
};

/* The configured limits. */
extern struct rocksdb_limits rocksdb_limits;
extern const struct setting rocksdb_settings[];

/* `engine_failed` is called at most once, from any thread, when the engine stops accepting
 * writes. */
struct rocksdb_owner {
	void (*engine_failed)(void *context, const char *reason);
	void *context;
	/* Called at most once, from any thread, at the first checksum error. It is called again
	 * whenever that store is opened. May be NULL. */
	void (*found_damage)(void *context);
};

/* Opens the directory, which is made when it is not there. ERR_EXISTS when another process has it.
 * ERR_INVALID: its write-ahead log is corrupt; nothing in it was changed. */
MUST_CHECK struct error *rocksdb_engine_open(struct op *op, const char *directory,
	const struct rocksdb_limits *limits, struct rocksdb_owner owner,
	struct engine **ret_engine);

/* Removes all rows and tombstones of the table. No node may be running. */
MUST_CHECK struct error *rocksdb_truncate(
	struct op *op, struct engine *engine, const struct table *table);
