#pragma once

/* Keeps pages of rows until they are read back in the same order. Beyond the first megabyte they
 * are in a scratch file, unless the disk has no room: a backup must work then too. */

#include "storage/engine/engine.h"

struct row_spool {
	struct buf memory; /* the newest bytes, which come after those in the file */
	int fd;
	uint64_t file_bytes, read_bytes;
	uint8_t key[32];
};

#define ROW_SPOOL_INIT   \
	{                \
		.fd = -1 \
	}

void row_spool_done(struct row_spool *spool);
void row_spool_add(struct op *op, struct row_spool *spool, const struct mutations *page);

/* Reads the next page, once all rows have been added. The page is in the arena, and is empty at the
 * end. */
MUST_CHECK struct error *row_spool_next(
	struct op *op, struct row_spool *spool, struct mutations *ret_page);
