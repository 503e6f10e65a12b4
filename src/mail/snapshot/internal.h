#pragma once

/* The layout of snapshots, and their builder. Only folders under mail/ include this. Messages are
 * held in blocks of up to 1,024, in UID order. A new snapshot shares the unchanged blocks of its
 * base. */

#include "base/sync.h"
#include "storage/commit/commit.h"
#include "mail/model/log_entry.h"
#include "mail/snapshot/snapshot.h"
#include "storage/schema/account.h"

#define BLOCK_MESSAGES 1024

struct chunk;

/* A block that was loaded from a map is unpacked on first use, so call block_open() before
 * accessing its columns. */
struct block {
	uint32_t references;
	uint32_t count;
	uint32_t capacity; /* a finished block has almost no spare capacity */
	uint64_t *modseqs;
	uint32_t *uids;
	uint16_t *keyword_sets;
	uint8_t *flags;
	bool has_deleted; /* a message has \Deleted; valid only in a finished snapshot */
	/* The remaining fields are for blocks that were loaded from a map. */
	bool is_packed;
	bool is_seen; /* every message has \Seen */
	uint32_t last_uid;
	struct mutex opening;
	struct chunk *chunk; /* NULL once the block is unpacked */
	size_t part;
};

void block_unpack(struct block *block);

static inline struct block *block_open(struct block *block)
{
	if (__atomic_load_n(&block->is_packed, __ATOMIC_ACQUIRE))
		block_unpack(block);
	return block;
}

/* The first position in an open block whose UID is not below `uid`. */
uint32_t block_find(const struct block *block, uint32_t uid);

/* The distinct keyword sets in use; index 0 is the empty set. If a mailbox has more than
 * KEYWORD_SETS_MAX, messages with further sets appear without keywords. Their rows keep them. */
#define KEYWORD_SETS_MAX UINT16_MAX
struct keyword_table {
	uint32_t references;
	uint32_t count;
	uint32_t capacity;
	struct keyword_set sets[];
};

struct snapshot {
	uint32_t references;
	struct mailbox_id mailbox;
	uint32_t uidvalidity;
	uint32_t uidnext;
	uint64_t highest_modseq;
	uint64_t foreign_modseq;
	uint64_t as_of; /* the snapshot has all changes up to this MODSEQ of the account */
	bool is_deleted;
	struct keyword_names keyword_names;
	char *keyword_bytes; /* the storage for `keyword_names` */
	struct keyword_table *keywords;
	uint32_t count;
	size_t block_count;
	struct block **blocks;
	uint32_t *starts; /* position of each block's first message */
};

/* A snapshot under construction. It holds references to its blocks, so the caller must finish or
 * drop it. */
struct snapshot_builder {
	struct block **blocks;
	bool *is_own; /* per block: created by this builder, so it may be changed in place */
	size_t block_count;
	size_t capacity;
	struct keyword_table *keywords;
	struct hash_map keyword_index; /* set -> 1 + its index; built on first use */
};

/* Starts from `base`, or empty if that is NULL. */
void builder_begin(struct snapshot_builder *builder, const struct snapshot *base);
void builder_drop(struct snapshot_builder *builder);

/* Adds a message, or replaces the one with this UID. */
void builder_put(struct snapshot_builder *builder, uint32_t uid, uint16_t flags,
	const struct keyword_set *keywords, uint64_t modseq);
void builder_remove(struct snapshot_builder *builder, uint32_t uid);

/* Appends a chunk's messages, whose UIDs must be above all existing ones. */
void builder_add_chunk(struct snapshot_builder *builder, struct chunk *chunk);

/* Returns the index of a keyword set in the new snapshot, and adds the set if necessary. */
uint16_t builder_keyword_set(struct snapshot_builder *builder, const struct keyword_set *keywords);

/* Returns false if no message has this UID. */
bool builder_get(const struct snapshot_builder *builder, uint32_t uid, uint16_t *ret_flags,
	struct keyword_set *ret_keywords);

/* Selects what builder_apply() takes from a log row: one mailbox and a range of UIDs. A change is
 * skipped if its MODSEQ is at or below as_of[] for the UID's chunk. If `as_of` is NULL, no change
 * is skipped. */
struct builder_scope {
	struct mailbox_id mailbox;
	const uint64_t *as_of;
	size_t chunk_count;
	uint32_t first_uid;
	uint32_t last_uid;
};
MUST_CHECK struct error *builder_apply(struct op *op, struct snapshot_builder *builder,
	const struct builder_scope *scope, const struct log_row *row);

/* Turns the builder into a snapshot, with UIDNEXT, the keyword names and so on from `row`.
 * ERR_CORRUPT if the keyword names cannot be decoded. */
MUST_CHECK struct error *builder_finish(struct op *op, struct snapshot_builder *builder,
	struct mailbox_id mailbox, const struct account_mailbox *row, uint64_t as_of,
	struct snapshot **ret_snapshot);

/* Returns the first position at or after `from` with \Deleted, or the message count if there is
 * none. Blocks without that flag are skipped. */
uint32_t snapshot_next_deleted(const struct snapshot *snapshot, uint32_t from);

struct snapshot_message message_in(struct block *block, uint32_t at);
