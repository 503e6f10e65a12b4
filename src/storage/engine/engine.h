#pragma once

/* The interface of a row store: get, scan, write and compare-and-set (CAS). It is thread-safe, and
 * results live in the operation's arena. The result of a write or CAS tells the caller what
 * happened:
 *
 * NULL: it was applied, is as durable as requested, and later reads see it.
 *
 * ERR_CONFLICT: it was not applied, because the CAS's condition was false. The current static row
 * is returned.
 *
 * ERR_UNAVAILABLE or ERR_TIMEOUT: it was refused. Nothing was written, and nothing will be.
 *
 * ERR_UNCERTAIN: it may have been applied, or may still be applied later. */

#include "storage/schema/table.h"

enum read_level {
	/* Sees every acknowledged write. */
	READ_NORMAL,
	/* Uses the configured read level or its fallback, which may miss acknowledged writes. Use
	 * it only for data that is displayed, never to decide anything. */
	READ_RELAXED,
	READ_SERIAL,     /* Sees every applied CAS, and completes a pending one that it finds. */
	READ_EVERYWHERE, /* asks a quorum of every data centre, and fails if one is cut off */
};

struct engine_row {
	struct slice key;   /* empty: the static row */
	struct slice value; /* an encoding of the table's row type */
	uint64_t version;   /* 0 in CAS tables */
	/* The row has failed its checksum (checksum.h). `value` is then empty, which is not a valid
	 * encoding of any row. */
	bool is_damaged;
	bool has_current_key;            /* the row is encrypted with the key that now encrypts */
	uint16_t rewrites;               /* as in struct mutation */
	const struct seal_key *lost_key; /* the row counts as damaged because this key is lost */
};

struct engine_rows {
	struct engine_row *rows;
	size_t count;
};

/* For callers that read many rows, so that one damaged row does not hide the rest. If `err` is
 * ERR_CORRUPT, logs it and returns true, and the caller goes on to the next row. Repeats for the
 * same table are logged once a minute. `err` may be NULL. */
bool engine_skip_damaged(struct op *op, const struct table *table, const struct error *err);

/* One of several rows to be read at once. */
struct engine_read {
	const struct table *table;
	struct slice partition;
	struct slice key; /* empty: the static row */
	/* Results. */
	bool found;
	struct engine_row row;
};

/* One change of one row. */
struct mutation {
	const struct table *table;
	struct slice partition;
	struct slice key; /* empty: the static row */
	struct slice value;
	uint64_t version; /* plain tables only; 0 in CAS tables */
	bool is_delete;
	/* How often the row has been encrypted again. At equal versions, the higher number wins. */
	uint16_t rewrites;
};

/* A list of mutations begins as {.arena = ...}. */
struct mutations {
	struct mutation *items;
	size_t count;
	size_t capacity;
	struct arena *arena;
};

/* The keys with from <= key < to. */
struct key_gap {
	struct slice from, to;
};

/* A conditional, atomic change of one partition. Each row is named once. */
struct cas {
	const struct table *table; /* a CAS table */
	struct slice partition;
	/* The static row that the condition columns must match. If ptr is NULL, no static row may
	 * exist. */
	struct slice expected;
	const struct mutation *mutations; /* of this partition only */
	size_t mutation_count;
	/* A range of keys, from <= key < to, in which the mutations delete every existing row and
	 * put none. An engine may use one range deletion instead. An empty `cleared_to` means no
	 * range. */
	struct slice cleared_from, cleared_to;
	/* More ranges of the same kind. */
	const struct key_gap *gaps;
	size_t gap_count;
	/* Rows of plain tables, in any partition, to write atomically with the CAS. Allowed only if
	 * engine_is_atomic(). */
	const struct mutation *also;
	size_t also_count;
};

enum engine_durability {
	DURABLE, /* on disk (or at the write level) before the call returns */
	RELAXED, /* may be lost by a crash before the next durable write; never torn or reordered */
	/* With one data centre, the next two are the same as DURABLE. */
	DURABLE_EVERYWHERE, /* at a quorum of each data centre in sites_required(); no fallback */
	DURABLE_HERE,       /* at a quorum of the coordinator's data centre */
};

struct engine_compaction {
	bool is_full; /* remove every deleted byte, however much has to be rewritten for it */
	/* Called between steps; false stops the compaction. May be NULL. */
	bool (*goes_on)(void *context);
	void *context;
};

struct engine;
struct sites;

struct engine_ops {
	const char *name;
	struct error *(*get)(struct engine *engine, struct op *op, const struct table *table,
		struct slice partition, struct slice key, enum read_level level, bool *ret_found,
		struct engine_row *ret_row);
	/* Optional. Without it, the rows are read one by one. */
	struct error *(*get_many)(struct engine *engine, struct op *op, struct engine_read *reads,
		size_t count, enum read_level level);
	struct error *(*scan)(struct engine *engine, struct op *op, const struct table *table,
		struct slice partition, struct slice from, struct slice to, size_t limit,
		bool backwards, enum read_level level, struct engine_rows *ret_rows);
	struct error *(*write)(struct engine *engine, struct op *op,
		const struct mutation *mutations, size_t count, enum engine_durability durability);
	struct error *(*cas)(struct engine *engine, struct op *op, const struct cas *cas,
		struct slice *ret_current);
	struct error *(*partitions)(struct engine *engine, struct op *op, const struct table *table,
		struct slice after, size_t limit, struct slice **ret_partitions, size_t *ret_count);
	/* NULL unless the engine is embedded. */
	struct error *(*checkpoint)(struct engine *engine, struct op *op, const char *folder);
	/* NULL: the store compacts by itself. */
	struct error *(*compact)(
		struct engine *engine, struct op *op, const struct engine_compaction *request);
	/* Finds when the replicas were last repaired in full, or 0 for never. NULL if the engine
	 * has no replicas. */
	struct error *(*last_repair)(struct engine *engine, struct op *op, uint64_t *ret_us);
	void (*close)(struct engine *engine);
};

struct engine {
	const struct engine_ops *ops;
	/* Can one CAS also write plain rows of other partitions atomically? */
	bool is_atomic;
	/* May other processes write the same rows? Then cached heads are polled. */
	bool is_shared;
	/* The local data centre's name. Empty if the engine has no data centres. */
	struct slice datacenter;
	/* There are several data centres. A CAS is durable in only one, so its result must be
	 * written to the others before it is acknowledged. */
	bool has_remote_datacenters;
	struct sites *sites; /* engine/sites.h; NULL: the engine knows no data centres */
	/* A delete with an empty key in a plain table removes every row of the partition up to its
	 * version, and leaves one tombstone for all of them. */
	bool drops_partitions;
};

void engine_close(struct engine *engine);

/* Reads one row. *ret_found is false if it does not exist. */
MUST_CHECK struct error *engine_get(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, enum read_level level, bool *ret_found,
	struct engine_row *ret_row);

/* Reads several rows, concurrently if the engine is remote. They need not come from one snapshot.
 * After an error, none of the results is valid. */
MUST_CHECK struct error *engine_get_many(struct engine *engine, struct op *op,
	struct engine_read *reads, size_t count, enum read_level level);

/* Reads up to `limit` rows of one partition with from <= key < to, in ascending key order, or
 * descending if `backwards`. If to.ptr is NULL, there is no upper bound. If `from` is empty, the
 * static row is included as the lowest key. A scan of a CAS table does not mix rows from before and
 * after a CAS; on Cassandra, a long scan of a plain table is read in pages and is no snapshot. */
MUST_CHECK struct error *engine_scan(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, struct slice from, struct slice to,
	size_t limit, bool backwards, enum read_level level, struct engine_rows *ret_rows);

/* Writes rows of plain tables. The write is idempotent, but not atomic across partitions. After
 * ERR_UNCERTAIN any of the rows may have been written, and it is safe to repeat the call. */
MUST_CHECK struct error *engine_write(struct engine *engine, struct op *op,
	const struct mutation *mutations, size_t count, enum engine_durability durability);

/* See struct cas. On ERR_CONFLICT, *ret_current is the current static row; its ptr is NULL if there
 * is none. */
MUST_CHECK struct error *engine_cas(
	struct engine *engine, struct op *op, const struct cas *cas, struct slice *ret_current);

/* The number of this thread's writes that were applied or may be. If it is the same after a request
 * as before, the request has stored nothing, whatever operations it used. */
uint64_t engine_possible_writes(void);

/* Adds a write with the result `err` to this thread's engine_possible_writes(), unless it certainly
 * wrote nothing. Another thread may have sent the write on this thread's behalf. */
void engine_count_write(const struct error *err);

/* Lists the keys of partitions that have rows, in the engine's own order, starting after `after`
 * (empty: from the beginning). It scans the whole table, so it is for maintenance tasks only. */
MUST_CHECK struct error *engine_partitions(struct engine *engine, struct op *op,
	const struct table *table, struct slice after, size_t limit, struct slice **ret_partitions,
	size_t *ret_count);

/* Creates a snapshot of all rows in `folder`, using hard links. The folder must not exist, and must
 * be on the store's file system. It can be opened as an engine, but must not be written to, because
 * its files are shared. ERR_INVALID: this engine has no checkpoints. */
MUST_CHECK struct error *engine_checkpoint(
	struct engine *engine, struct op *op, const char *folder);

/* Returns the disk space of deleted rows to the file system. ERR_CANCELLED: `goes_on` returned
 * false. ERR_UNAVAILABLE: the disk has no room to work in. ERR_INVALID: this engine does not
 * support compaction. */
MUST_CHECK struct error *engine_compact(
	struct engine *engine, struct op *op, const struct engine_compaction *request);

/* May a failed read be retried at READ_RELAXED? It may if the store was unavailable or timed out,
 * the operation allows stale reads, and time is left. */
static inline bool engine_may_read_relaxed(const struct op *op, const struct error *err)
{
	return err && op->allows_stale_read &&
	       (err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT) && op_time_left_ns(op);
}

/* Like engine_get() and engine_scan() at READ_NORMAL, but a failed read is retried at READ_RELAXED
 * if engine_may_read_relaxed() allows it. */
MUST_CHECK struct error *engine_get_or_relaxed(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, struct slice key, bool *ret_found,
	struct engine_row *ret_row);
MUST_CHECK struct error *engine_scan_or_relaxed(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, struct slice from, struct slice to,
	size_t limit, struct engine_rows *ret_rows);

static inline bool engine_is_atomic(const struct engine *engine)
{
	return engine->is_atomic;
}

/* These build a list of mutations. Keys and values are not copied, and must outlive the list. */
void mutations_put(struct mutations *list, const struct table *table, struct slice partition,
	struct slice key, struct slice value, uint64_t version);
void mutations_delete(struct mutations *list, const struct table *table, struct slice partition,
	struct slice key, uint64_t version);
