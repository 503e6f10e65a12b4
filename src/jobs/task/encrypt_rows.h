#pragma once

/* Encrypts stored rows again with the first content key, for the task `encrypt`. */

#include "storage/engine/engine.h"

struct row_renewal {
	struct engine *engine;
	struct slice lost_key; /* the name of a lost key whose rows are deleted, or empty */
	uint64_t visited, rewritten, discarded;
	/* Is called for a row whose content is damaged, and which therefore keeps its former
	 * key. */
	void (*report_damage)(void *context, const char *text);
	void *context;
};

/* Visits a page of a partition, from the key `*inout_from` on. That key is then the start of the
 * next page, in the arena, or empty after the last. */
MUST_CHECK struct error *encrypt_rows(struct op *op, struct row_renewal *renewal,
	const struct table *table, struct slice partition, struct slice *inout_from);
