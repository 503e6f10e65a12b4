#pragma once

/* The rows that record an account's home data centre, the copy of its head for other data centres,
 * and the messages that a merge has taken over. docs/design/data-centres.md explains the terms. */

#include "storage/schema/keys.h"

/* ---- account_home: insert-only ---- */

enum home_row_kind { HOME_EPOCH = 0, HOME_STAGE = 1 };

struct home_epoch {
	uint8_t site;
};

enum generation_stage {
	STAGE_OPEN = 1,
	/* The generation's home data centre was removed, so only the data on the other replicas was
	 * merged. */
	STAGE_SALVAGED = 2,
	STAGE_SALVAGE_DELETED = 3,
	STAGE_MERGED = 4,
	STAGE_DELETED = 5,
	/* This is not a stage in the sequence above. It records that the generation's late mail has
	 * been merged, and its other late changes reported. */
	STAGE_REPORTED = 6,
};

struct home_stage {
	uint64_t at_us;
	/* STAGE_OPEN: what the first pass read. */
	uint32_t source;
	uint64_t source_modseq;
	/* These counts are set with STAGE_REPORTED. */
	uint64_t messages;
	uint64_t dropped_changes;
};
extern const struct table account_home_table;
extern const struct row_type home_epoch_row, home_stage_row;

/* ---- account_copy: an image of a generation's `account` partition ---- */

enum copy_row_kind { COPY_ROOT = 0, COPY_PIECE = 1 };

/* The root piece has the first bytes of the image. The other pieces are written before the root. */
struct copy_piece {
	struct slice bytes;
	uint32_t more; /* in the root piece: the number of other pieces */
	struct uuid image;
};
extern const struct table account_copy_table;
extern const struct row_type copy_piece_row;

/* ---- taken: the messages that a generation has received from older ones ---- */

struct taken {
	uint64_t pass;
};
extern const struct table taken_table;
extern const struct row_type taken_row;

/* A generation is an account's history between two failovers. Its id combines a sequence number
 * with the data centre that began it. The first generation is 0. */
static inline uint32_t generation_after(uint32_t generation, unsigned site)
{
	return ((generation >> 8) + 1) << 8 | site;
}

/* A generation issues only UIDVALIDITYs with this remainder. The remainder differs between the data
 * centres that may begin a generation at the same time, and between the last 16 failovers. */
#define GENERATION_RESIDUES 256
static inline uint32_t generation_residue(uint32_t generation)
{
	return (generation >> 8) % 16 * 16 + generation % 16;
}

/* Returns the id that replaces the account's id in the keys of `account`, `account_log`,
 * `account_copy` and `taken`. For generation 0 it is the account's id. */
struct account_id generation_id(struct account_id account, uint32_t generation);

/* True for exactly one `account` partition of each account: that of its first epoch. */
bool account_of_partition(struct slice partition, struct account_id *ret_account);

/* Keys, each in the arena. */
struct slice key_home(
	struct arena *arena, enum home_row_kind kind, uint32_t generation, uint32_t number);
struct slice key_copy_piece(struct arena *arena, struct uuid image, uint32_t piece);
struct slice key_taken(struct arena *arena, struct uuid generation, struct uuid message);
