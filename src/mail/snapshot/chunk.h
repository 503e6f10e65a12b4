#pragma once

/* One chunk of mailbox_map, for the files of this folder. The whole chunk is validated when it is
 * read. Its messages are unpacked a block at a time, on first use, because opening a large mailbox
 * needs few of them. A chunk is immutable and reference-counted. */

#include "mail/snapshot/internal.h"

#define MAP_FORMAT 1
#define CHUNK_MESSAGES (UINT32_C(1) << MAILBOX_MAP_CHUNK_BITS)
#define SYSTEM_FLAGS 5

/* The messages of one block. */
struct chunk_part {
	uint32_t first; /* the block's first UID */
	uint32_t last;
	uint32_t count;
	bool is_seen;     /* every message has \Seen */
	bool has_deleted; /* a message has \Deleted */
	uint64_t modseq_before;
	struct slice modseqs; /* encoded, from this part to the end of the chunk */
};

/* Returns NULL if the bytes are damaged. Adds the keyword sets in use to the builder. */
struct chunk *chunk_read(
	struct op *op, struct slice bytes, uint32_t number, struct snapshot_builder *builder);
struct chunk *chunk_ref(struct chunk *chunk);
void chunk_unref(struct chunk *chunk);

size_t chunk_parts(const struct chunk *chunk, const struct chunk_part **ret_parts);

/* Fills the columns of a block that has room for them. */
void chunk_unpack(const struct chunk *chunk, size_t number, struct block *block);
