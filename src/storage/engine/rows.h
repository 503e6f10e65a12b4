#pragma once

/* The usual ways to read, replace, walk and delete rows, at READ_NORMAL and DURABLE. Any thread. */

#include "storage/engine/engine.h"

/* Reads one row and decodes it. `ret_row` is left alone if there is none. */
MUST_CHECK struct error *rows_get(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, const struct row_type *type, bool *ret_found,
	void *ret_row);

/* Like rows_get(), for a row that the caller can do without. A row that cannot be decoded is logged
 * and reported as not found, and `ret_row` is then invalid. A failed read is still an error. */
MUST_CHECK struct error *rows_get_unless_damaged(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, struct slice key,
	const struct row_type *type, bool *ret_found, void *ret_row);

/* Encodes one row and writes it to a plain table. */
MUST_CHECK struct error *rows_put(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, const struct row_type *type, const void *row,
	uint64_t version);

/* The level for a read whose result is reported as "already done". PostgreSQL shows a write before
 * its standby has it, so a failover can undo what a normal read saw. A read at this level waits
 * until the standby has everything that was visible to it, in any table. */
enum read_level rows_confirming_level(const struct engine *engine);

/* Reads a row that is to be deleted. Only its absence is confirmed, so that the first attempt to
 * delete it takes effect even while the standby is unavailable. */
MUST_CHECK struct error *rows_find_to_delete(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, struct slice key, bool *ret_found,
	struct engine_row *ret_row);

/* Returns a version for a write that replaces the version `stored`. It is the current time, or
 * `stored` + 1 if a faster clock wrote that version. */
uint64_t rows_version_above(uint64_t stored);

/* Deletes rows that were read from a plain table whose versions are times. */
MUST_CHECK struct error *rows_delete(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, const struct engine_row *rows,
	size_t count);

typedef struct error *(*rows_page_visitor)(struct op *op, void *context, struct engine_rows page);

/* Visits a partition in key order, one page at a time. The pages do not come from one snapshot.
 * Whatever `visit` allocates in the operation's arena is freed when it returns. */
MUST_CHECK struct error *rows_each_page(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, rows_page_visitor visit, void *context);

/* Like rows_delete(), for all rows of a partition. */
MUST_CHECK struct error *rows_clear(
	struct engine *engine, struct op *op, const struct table *table, struct slice partition);
