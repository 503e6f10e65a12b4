#pragma once

/* Everything in a backup is a sequence of records. docs/design/backup-format.md describes them, and
 * must change with them. Pure. */

#include "storage/engine/engine.h"
#include "storage/schema/feature_level.h"

/* All formats have the same records. From feature level 6 on, each level has a format of its own,
 * because an older release would restore that level's rows without their new fields. */
#define BACKUP_FORMAT_OF_LEVEL(level) ((uint32_t)(level)-4)
#define BACKUP_FORMAT_FIRST 1
#define BACKUP_FORMAT_LATEST BACKUP_FORMAT_OF_LEVEL(FEATURE_LEVEL_LATEST)

enum backup_record_kind {
	RECORD_ROW = 1,
	RECORD_CONTENT,
	RECORD_CHUNK,
	RECORD_ENTRY,
	RECORD_PACK,
	RECORD_PROBLEM,
	RECORD_PROGRESS,
	RECORD_SEGMENT,
	RECORD_RUN,
	RECORD_KIND_END,
};

struct backup_row {
	struct slice table, partition, key;
	uint64_t version;
	struct slice value;
};

/* Content as the server stores it, so it stays compressed or encrypted if it was. */
struct backup_content {
	struct uuid id;
	uint8_t is_held; /* the content belongs to something other than a mailbox message */
	struct slice bytes;
};

enum backup_chunk_kind { CHUNK_ROWS, CHUNK_CONTENT, CHUNK_INDEX, CHUNK_KIND_COUNT };

/* The location in a pack of some records that backup_store_seal() has encoded. */
struct backup_chunk {
	uint8_t kind;
	struct uuid key; /* the content's id, or else the start of the records' SHA-256 */
	uint64_t pack, offset, length;
};

/* The `refresh_us` of an entry that has problems. This time is always in the past, so the next run
 * reads the entry again. */
#define ENTRY_HAS_PROBLEMS 1

/* An entry of a run: one account, or the tables that belong to no account. */
struct backup_entry {
	struct uuid id;
	struct slice address;
	uint64_t modseq;
	/* From this time on, a run reads the entry again even if it has not changed. 0 means
	 * never. */
	uint64_t refresh_us;
	uint8_t is_removed;
	uint64_t messages;
	struct uuid index_key;
	uint64_t index_pack, index_offset, index_length;
	struct slice
		packs; /* for each pack that it uses: its id as a u64, and the bytes as a varint */
	uint8_t has_copies; /* the entry's index, rows and documents are in packs with a copy */
};

/* This value of backup_pack.weight marks a pack as damaged. The next run treats such a pack as
 * unused, and replaces it. */
#define PACK_LOST_WEIGHT (UINT64_C(1) << 62)

struct backup_pack {
	uint64_t id; /* the number of the run that wrote it, and 32 random bits */
	uint64_t created_us;
	/* `weight` is the pack's size, plus the length of a shared chunk for each further entry
	 * that uses the chunk. */
	uint64_t weight;
	uint64_t used;    /* like `weight`, but only for the chunks that this run's entries use */
	uint64_t size;    /* 0: not recorded */
	uint64_t read_us; /* when the pack was last read back; 0: never */
	uint8_t has_copy;
};

struct backup_problem {
	struct slice text;
};

struct backup_totals {
	uint64_t accounts, changed, messages, bytes, objects, problems;
};

/* The first record of a segment. The totals are those of the part so far. */
struct backup_progress {
	struct slice cursor;
	uint8_t is_last;
	struct backup_totals totals;
};

struct backup_segment {
	struct slice name;
	uint8_t has_accounts;
};

/* The plan of a run, and the first record of its manifest. */
struct backup_run {
	uint32_t format;
	struct uuid id; /* contains the time at which the run was submitted */
	uint32_t number;
	struct slice release;
	struct uuid installation;
	struct slice datacenter;
	struct slice key_name;
	uint8_t has_sealed_content;
	struct slice base; /* the name of the manifest whose chunks it may reuse; empty: none */
	uint32_t account_parts;
	uint64_t ended_us;
	struct backup_totals totals;
	struct slice foreign_runs;  /* ids of earlier runs not recorded as this installation's */
	struct slice packs_to_read; /* only in a plan: the ids of old packs, each a u64 */
	uint64_t damaged_packs;     /* number of damaged packs found */
	uint8_t has_copies;         /* the run's manifest and segments have second copies */
	uint8_t has_content_key;    /* content.key_file was set */
};

struct backup_record {
	enum backup_record_kind kind;
	union {
		struct backup_row row;
		struct backup_content content;
		struct backup_chunk chunk;
		struct backup_entry entry;
		struct backup_pack pack;
		struct backup_problem problem;
		struct backup_progress progress;
		struct backup_segment segment;
		struct backup_run run;
	};
};

/* Appends a record to `out`. `fields` points to the struct for `kind`. */
void backup_record_put(struct buf *out, enum backup_record_kind kind, const void *fields);
void backup_record_put_row(struct buf *out, const struct mutation *row);

struct backup_records {
	struct op *op;
	struct reader reader;
	struct error *err; /* ERR_CORRUPT after a damaged record */
};

static inline struct backup_records backup_records_of(struct op *op, struct slice bytes)
{
	return (struct backup_records){op, reader_of(bytes), NULL};
}

/* Reads the next record. Returns false at the end, or after setting `err`. Slices borrow from the
 * bytes. Unknown kinds are skipped. */
bool backup_record_next(struct backup_records *records, struct backup_record *ret_record);

/* Converts a saved row to a mutation. ERR_INVALID: this release does not have the row's table. */
MUST_CHECK struct error *backup_row_mutation(
	struct op *op, const struct backup_row *row, struct mutation *ret_mutation);

static inline struct backup_chunk backup_entry_index(const struct backup_entry *entry)
{
	return (struct backup_chunk){CHUNK_INDEX, entry->index_key, entry->index_pack,
		entry->index_offset, entry->index_length};
}

/* Reads the next element of an entry's `packs`. */
bool backup_next_pack_use(struct reader *packs, uint64_t *ret_pack, uint64_t *ret_bytes);

void backup_totals_add(struct backup_totals *sum, const struct backup_totals *part);
