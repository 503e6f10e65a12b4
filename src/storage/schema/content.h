#pragma once

/* Content that is stored in rows, references to it, and candidates for garbage collection. */

#include "storage/schema/keys.h"

/* ---- content ---- */

/* A blob that is encrypted again gets new chunks beside the old ones, under a random generation.
 * Writing the info row then switches to them in one step. */
enum blob_row_kind { BLOB_INFO = 1, BLOB_CHUNK = 2, BLOB_LATER_CHUNK = 3 };

struct blob_info {
	uint64_t size;
	uint32_t chunks;
	struct slice sha256;
	uint32_t chunk_bytes; /* 0: 1 MiB */
	uint64_t xxh3;        /* 0: only the SHA-256 is known */
	uint64_t generation;  /* 0: the chunks are those of the first put */
};

struct blob_chunk {
	struct slice bytes;
};

extern const struct table blob_table;
extern const struct row_type blob_info_row, blob_chunk_row;

/* A reference from a message to a blob that it shares. The blob's owner, which is the message with
 * the blob's id, needs no reference. */
struct blob_ref {
	struct uuid account_id;
};

extern const struct table blob_ref_table;
extern const struct row_type blob_ref_row;

/* Candidates for garbage collection: messages that may have lost their last location. The collector
 * examines nothing else. Partition: shard, day. Day 0 has the messages that an administrator has
 * purged, which are collected without the grace period. */
#define CANDIDATE_DAY_PURGED 0

struct blob_candidate {
	struct uuid blob_id;
	struct uuid account_id;
	uint64_t deleted_us; /* 0: the row's version is its time */
};

extern const struct table blob_candidate_table;
extern const struct row_type blob_candidate_row;

/* Returns the candidate's shard, below DIRTY_SHARDS. */
uint8_t candidate_shard(struct message_id message);

/* Keys, each in the arena. */
struct slice key_blob_chunk(struct arena *arena, uint32_t chunk);
struct slice key_blob_chunk_of(struct arena *arena, uint64_t generation, uint32_t chunk);
struct slice key_candidates(struct arena *arena, struct message_id message, uint64_t modseq);
