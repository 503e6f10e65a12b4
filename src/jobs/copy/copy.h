#pragma once

/* The two ends of a copy between engines. A page always has the source's current state, so applying
 * pages in the order in which they were read is correct, whatever is repeated. */

#include "storage/blob/blob.h"

/* The directory, inside the data directory, in which the copier keeps its state about the
 * target. */
#define COPY_FOLDER "copy"

struct copy_end {
	struct engine *engine;
	/* The lowest layer, which neither writes rows nor changes bytes. */
	struct blob_store *content;
};

enum copy_step {
	/* Returns the change log's id and round, and the store's needs (store_record.h), one on
	 * each line. */
	COPY_DESCRIBE,
	COPY_BEGIN, /* begins the change log */
	COPY_SCAN,  /* returns the page at `position`, which is empty at the start and at the end */
	/* Returns a page of changes. The request's `position` confirms the previous page, and the
	 * reply's is empty if there are no changes. */
	COPY_CHANGES,
	COPY_COUNT,    /* as COPY_SCAN, but it only counts */
	COPY_CONTENT,  /* returns a page with the content whose id is `position` */
	COPY_IDENTIFY, /* returns the installation's id */
	COPY_STEP_COUNT,
};

/* A request, and then its reply. */
struct copy_message {
	uint8_t step;
	struct uuid id; /* the change log's id; nil: the source cannot change, and keeps no log */
	uint64_t round;
	struct slice position;
	/* Backup records: rows, whole CAS partitions, content and problems. A row without a value
	 * is deleted; one of the blob table stands for removed content. */
	struct slice page;
	uint8_t is_full;     /* more changes were waiting */
	uint64_t partitions; /* the partitions that a scan has begun; a blob counts as one */
};

extern const struct row_type copy_message_row;

MUST_CHECK struct error *copy_source_answer(
	struct op *op, const struct copy_end *source, struct copy_message *inout_message);

/* Verifying writes only the rows that differ, and then reads those rows back. */
enum copy_mode {
	COPY_WRITES = 1,
	COPY_VERIFIES = 2,
	COPY_SKIPS_SCHEDULE = 4, /* skips the queue's schedule, which the caller rebuilds */
};

struct copy_counts {
	uint64_t rows, contents;
};

/* Applies a page to the target. The call is idempotent. */
MUST_CHECK struct error *copy_target_apply(struct op *op, const struct copy_end *target,
	struct slice page, unsigned mode, struct copy_counts *inout_counts);

/* Returns true if the table describes the nodes or the store itself, so that its rows are neither
 * copied nor replaced. The rows about released content stores are copied nevertheless. */
bool copy_leaves_table(const struct table *table);
