#pragma once

/* The tasks `move-content`, which copies the fallback store into the primary one and verifies it,
 * and `empty-fallback`, which also removes what it has verified. */

#include "storage/blob/blob.h"

struct task_run;

/* The stores of a content move. All members are borrowed. */
struct content_move {
	struct blob_store *from, *to; /* `from` is NULL without a fallback */
	/* The fallback's name, in the form that store_record.h uses. */
	const char *from_name;
	/* The stores that this node announces in node_settings.content. */
	struct slice announced;
};

/* Call it before any task runs. */
void task_move_content_set_stores(const struct content_move *stores);

#define MOVE_CONTENT_REMOVES 1

extern const char *const task_move_content_counts[];
struct error *task_move_content_step(struct op *op, struct task_run *run, bool *ret_more);
