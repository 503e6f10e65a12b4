#pragma once

/* The interface of a replicated row store, one layer below struct engine. It has the same calls,
 * but each takes a consistency level and reports why it failed. consistency/levels.c chooses the
 * levels and wraps the store as an engine. An error's kind is failure_outcome() of *ret_failure, so
 * callers need not know the store. Thread-safe. */

#include "storage/engine/engine.h"
#include "storage/engine/failure.h"

struct replicated;

struct replicated_ops {
	const char *name;
	bool drops_partitions; /* as in struct engine */
	struct error *(*get)(struct replicated *store, struct op *op, const struct table *table,
		struct slice partition, struct slice key, enum level level,
		struct failure *ret_failure, bool *ret_found, struct engine_row *ret_row);
	/* Optional. Without it, the rows are read one by one. */
	struct error *(*get_many)(struct replicated *store, struct op *op,
		struct engine_read *reads, size_t count, enum level level,
		struct failure *ret_failure);
	/* Reads all pages at the same level. For a CAS table it fails rather than mix pages from
	 * before and after a CAS. */
	struct error *(*scan)(struct replicated *store, struct op *op, const struct table *table,
		struct slice partition, struct slice from, struct slice to, size_t limit,
		bool backwards, enum level level, struct failure *ret_failure,
		struct engine_rows *ret_rows);
	struct error *(*write)(struct replicated *store, struct op *op,
		const struct mutation *mutations, size_t count, enum level level,
		struct failure *ret_failure);
	/* ERR_CONFLICT (with failure code NONE): not applied. */
	struct error *(*cas)(struct replicated *store, struct op *op, const struct cas *cas,
		enum level serial_level, enum level commit_level, struct failure *ret_failure,
		struct slice *ret_current);
	struct error *(*partitions)(struct replicated *store, struct op *op,
		const struct table *table, struct slice after, size_t limit, enum level level,
		struct failure *ret_failure, struct slice **ret_partitions, size_t *ret_count);
	struct error *(*last_repair)(struct replicated *store, struct op *op, uint64_t *ret_us);
	void (*close)(struct replicated *store);
};

struct replicated {
	const struct replicated_ops *ops;
};
