#pragma once

/* Private to the RocksDB engine. */

#include <rocksdb/c.h>

#include "storage/engine/engine.h"

/* RocksDB counts every key comparison for each thread that has not turned that off, and Holdfast
 * never reads those counters. RocksDB's own threads call this from the merge operator and the
 * compaction filter. */
static inline void disable_perf_counters(void)
{
	rocksdb_set_perf_level(rocksdb_disable);
}

/* ---- The encoding of keys and values ---- */

/* A key is the table id, the partition key's length, the partition key and the row key. So a
 * partition's rows are adjacent and in key order, and no partition's prefix is a prefix of
 * another's. */
struct slice rocksdb_key(struct arena *arena, const struct table *table, struct slice partition,
	struct slice row_key);

/* These return the exclusive upper bound of a partition's or a table's keys. */
struct slice rocksdb_partition_end(
	struct arena *arena, const struct table *table, struct slice partition);
struct slice rocksdb_table_end(struct arena *arena, const struct table *table);

/* Splits a stored key. Returns false if it is malformed. */
bool rocksdb_key_parts(struct slice key, uint8_t *ret_table_id, struct slice *ret_partition,
	struct slice *ret_row_key);

/* The stored value of a plain row or its tombstone, with a version and an expiry time. Rows of CAS
 * tables are stored without this header. */
struct stored_value {
	bool is_delete;
	uint64_t version;
	/* 0: never. A tombstone expires when no older write can still arrive. */
	uint64_t expires_us;
	struct slice value;
};

struct slice rocksdb_value(struct arena *arena, const struct mutation *mutation);
/* Returns only the header, which precedes the row's bytes. */
struct slice rocksdb_value_head(struct arena *arena, const struct mutation *mutation);
bool rocksdb_value_read(struct slice bytes, struct stored_value *ret_value);

/* Does `first` stay in place if `second` is written later? This is the rule described at struct
 * table. */
bool rocksdb_value_wins(const struct stored_value *first, const struct stored_value *second);

bool rocksdb_value_is_live(const struct stored_value *value, uint64_t now_us);

rocksdb_mergeoperator_t *rocksdb_version_merge(void);

/* Returns a compaction filter that drops expired rows and tombstones. */
rocksdb_compactionfilter_t *rocksdb_expiry_filter(void);

/* ---- Mapping RocksDB's status strings to error kinds ---- */

/* A failed write is uncertain, unless the status proves that nothing was written. */
enum error_kind rocksdb_outcome(const char *status, bool is_write);

/* Does this status mean that the library can no longer be trusted with writes? */
bool rocksdb_status_is_fatal(const char *status, bool is_write);

bool rocksdb_status_is_damage(const char *status);

/* Converts a status string to an error, and frees it. A NULL status gives NULL. */
struct error *rocksdb_status(struct op *op, char *status, bool is_write, const char *what);
