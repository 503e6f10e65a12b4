#pragma once

/* Inside mailbox/ only: one chunk of mailbox_map as it is stored. It is checked as a whole when it
 * is read; its messages are unpacked a block at a time when somebody first needs them, since who
 * opens a large mailbox needs few. Immutable and counted. */

#include "mail/snapshot/internal.h"

#define MAP_FORMAT 1
#define CHUNK_MESSAGES (UINT32_C(1) << MAILBOX_MAP_CHUNK_BITS)
#define SYSTEM_FLAGS 5

/* The messages of one block. */
struct chunk_part {
	uint32_t first; /* UIDs */
	uint32_t last;
	uint32_t count;
	bool is_seen; /* all of them are */
	uint64_t modseq_before;
	struct slice modseqs; /* and those of later parts */
};

/* NULL when the bytes are damaged. Adds the sets of keywords that are in use to the builder. */
struct chunk *chunk_read(
	struct op *op, struct slice bytes, uint32_t number, struct snapshot_builder *builder);
struct chunk *chunk_ref(struct chunk *chunk);
void chunk_unref(struct chunk *chunk);

size_t chunk_parts(const struct chunk *chunk, const struct chunk_part **ret_parts);

/* Fills the columns of a block that has room for them. */
void chunk_unpack(const struct chunk *chunk, size_t number, struct block *block);
