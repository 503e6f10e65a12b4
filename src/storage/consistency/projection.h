#pragma once

/* A projection is a table derived from the account's log to serve one read pattern. It is defined
 * once, as the row changes that each log row makes. The writes after a commit, their retries, the
 * overlay, read repair and the repair task all use that definition.
 *
 * An applier writes whole rows, computed from the stored row and all changes above its version, in
 * order. Writing one change alone could lose another applier's, because the higher version replaces
 * the whole row. README.md in this folder has the invariants. */

#include "storage/engine/engine.h"

enum row_change_kind {
	ROW_PUT,    /* sets the whole row */
	ROW_DELETE, /* deletes the row */
	ROW_EDIT,   /* computes the row from its old value; an absent row stays absent */
};

struct row_change {
	const struct table *table;
	struct slice partition;
	struct slice key;
	uint64_t modseq; /* the commit's MODSEQ, which is the version of the resulting row */
	enum row_change_kind kind;
	struct slice value; /* the new value, for ROW_PUT */
	/* For ROW_EDIT: a pure function that returns the new value in the arena. */
	struct error *(*edit)(struct op *op, const struct row_change *change, struct slice old,
		struct slice *ret_value);
	const void *edit_data;
};

struct row_changes {
	struct row_change *items;
	size_t count;
	size_t capacity;
	struct arena *arena;
};

void row_changes_init(struct row_changes *changes, struct arena *arena);

/* Appends a change. The caller must add them in MODSEQ order. */
void row_changes_add(struct row_changes *changes, const struct row_change *change);

/* Adds the rows that result from the changes to `out`. It reads the stored rows that edits need. */
MUST_CHECK struct error *projection_rows(struct op *op, struct engine *engine,
	const struct row_changes *changes, struct mutations *out);

/* The overlay: updates a row that was just read with the changes to its key above its version.
 * *inout_found is false for an absent row. */
MUST_CHECK struct error *projection_overlay(struct op *op, const struct row_changes *changes,
	const struct table *table, struct slice partition, struct slice key, bool *inout_found,
	struct engine_row *inout_row);

/* The result of comparing stored rows with the rows that the log produces. */
struct repair_report {
	uint64_t checked;
	uint64_t missing;  /* rows that should exist, but were not stored */
	uint64_t stale;    /* rows that were stored with another value */
	uint64_t orphaned; /* rows that were stored, but should not exist */
	uint64_t fixed;
};

/* Describes a row that the changes produce. */
struct made_row {
	const struct table *table;
	struct slice partition;
	struct slice key;
	uint64_t begun;   /* MODSEQ of its first change */
	uint64_t version; /* MODSEQ of its last change */
	bool exists;
};

struct repair_bounds {
	uint64_t applied; /* rows changed above this are still pending, and are skipped */
	uint64_t newest;  /* the changes end here; newer stored rows are skipped */
	/* The version at which repairs are written: the MODSEQ of a commit that was made for this
	 * repair and that the changes include. It is above the damaged row's version, and below
	 * that of every later commit. With 0, rows are only compared, and the comparison may stop
	 * at the first damage. */
	uint64_t version;
	/* Optional. Returns false if some of the row's changes may be missing, in which case the
	 * row is skipped. */
	bool (*is_certain)(void *context, const struct made_row *row);
	/* Optional. Adds the changes committed above `newest`. It is called when rows differ,
	 * because a row that was changed during the comparison is not damaged. */
	struct error *(*find_later)(
		struct op *op, void *context, uint64_t newest, struct row_changes *out);
	/* Optional. Called regularly with the number of rows about to be read. An error stops the
	 * comparison. */
	struct error *(*go_on)(struct op *op, void *context, size_t rows);
	void *context;
};

/* Compares the rows that the changes produce with the stored ones, and repairs those that differ. A
 * row whose first change here is an edit is skipped, because its value cannot be computed from the
 * changes alone. */
MUST_CHECK struct error *projection_repair(struct op *op, struct engine *engine,
	const struct row_changes *changes, const struct repair_bounds *bounds,
	struct repair_report *inout_report);

/* Writes repaired rows, and counts them in the report and the metric. */
MUST_CHECK struct error *projection_write_repairs(struct op *op, struct engine *engine,
	const struct mutations *repairs, struct repair_report *inout_report);

/* Returns how many rows this process has repaired. In a test that damages none, each one indicates
 * a bug. */
uint64_t projection_repair_count(void);
