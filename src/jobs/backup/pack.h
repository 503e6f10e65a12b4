#pragma once

/* Packs: objects that consist of many chunks, each of which can be read by itself. */

#include "jobs/backup/record.h"
#include "jobs/backup/store.h"

/* Mail and metadata go into separate packs, because metadata becomes outdated much sooner. Metadata
 * packs are written twice, because whole accounts depend on them. */
enum pack_kind { PACK_METADATA, PACK_MAIL };

/* The caller sets `store` and `run_number`, and zeroes the rest. Only one thread at a time may use
 * a writer. */
struct pack_writer {
	struct backup_store *store;
	uint32_t run_number;
	struct open_pack {
		uint64_t id;
		struct buf bytes;
	} open[2];
	struct buf records; /* a RECORD_PACK for each pack written; the owner takes them */
	uint64_t bytes, objects;
	bool has_failed; /* chunks that were added are lost, so the writer must not be used again */
};

/* Adds a chunk, which is durable after pack_writer_flush. The caller sets the kind and the key in
 * `inout_chunk`, and the call fills in its location. */
MUST_CHECK struct error *pack_writer_add(struct op *op, struct pack_writer *writer,
	enum pack_kind kind, struct slice records, struct backup_chunk *inout_chunk);
MUST_CHECK struct error *pack_writer_flush(struct op *op, struct pack_writer *writer);
void pack_writer_done(struct pack_writer *writer);

const char *pack_name(struct arena *arena, uint64_t id);
bool pack_name_parse(const char *name, uint64_t *ret_id);

/* Returns the hash map key for a pack id. The key borrows the id. */
static inline struct slice pack_key(const uint64_t *id)
{
	return slice_of(id, sizeof(*id));
}

/* Returns the key for a chunk of records other than content. */
struct uuid chunk_key_of(struct slice records);

/* Reads a chunk, and falls back on the pack's copy if there is one. The messages of ERR_NOT_FOUND
 * and ERR_CORRUPT name the pack. */
MUST_CHECK struct error *pack_read_chunk(struct op *op, struct backup_store *store,
	const struct backup_chunk *chunk, struct slice *ret_records);

struct chunk_list {
	struct backup_chunk *items;
	size_t count;
};

/* Lists the chunks of an entry, in order. */
MUST_CHECK struct error *chunks_of_entry(struct op *op, struct backup_store *store,
	const struct backup_entry *entry, struct chunk_list *ret_chunks);

enum pack_choice { PACK_OR_COPY, PACK_ONLY, COPY_ONLY };

struct chunk_visitor {
	/* `damage` is set instead of `records` if the chunk cannot be read. */
	struct error *(*take)(struct op *op, void *context, const struct backup_chunk *chunk,
		struct slice records, const struct error *damage);
	/* Called before the records that were passed to `take`, and its allocations, are freed. May
	 * be NULL. */
	struct error *(*flush)(struct op *op, void *context);
	void *context;
	enum pack_choice choice;
};

/* Passes each chunk to the visitor. Adjacent chunks are read with one request. */
MUST_CHECK struct error *chunks_visit(struct op *op, struct backup_store *store,
	struct chunk_list chunks, const struct chunk_visitor *visitor);
