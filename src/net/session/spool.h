#pragma once

/* Buffers a command's body until the command is complete: up to 64 KiB in memory, and beyond that
 * in an unnamed file. The reactor writes it and later a worker reads it, never both at once. */

#include "base/op.h"

struct spool;

struct spool *spool_new(void);
void spool_free(struct spool *spool);

/* A failed write, as on a full disk, is remembered, and spool_view returns it. */
void spool_append(struct spool *spool, struct slice bytes);

uint64_t spool_size(const struct spool *spool);

/* Returns all bytes as one slice, valid until spool_free or the next spool_append. ERR_UNAVAILABLE:
 * writing the file failed. */
MUST_CHECK struct error *spool_view(struct op *op, struct spool *spool, struct slice *ret_bytes);

/* Tries to create a spool file, so that a fault shows before the first large mail. Returns a health
 * finding, or NULL. */
const char *spool_find_fault(struct arena *arena);
