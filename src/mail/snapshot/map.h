#pragma once

/* mailbox_map lists a mailbox's messages with their flags and MODSEQs, in run-length encoded chunks
 * of 65,536 UIDs. It lags behind the log by design. Each chunk records the MODSEQ up to which it is
 * current. */

#include "mail/snapshot/internal.h"

/* Loads all chunks into the builder. Returns each chunk's MODSEQ in an array in the arena. */
MUST_CHECK struct error *map_load(struct op *op, struct engine *engine, struct mailbox_id mailbox,
	struct snapshot_builder *builder, uint64_t **ret_as_of, size_t *ret_chunk_count);

/* Like map_load(), for rows that the caller has already read. */
MUST_CHECK struct error *map_decode(struct op *op, struct engine_rows rows,
	struct snapshot_builder *builder, uint64_t **ret_as_of, size_t *ret_chunk_count);

/* Implements commit_rules.map. */
MUST_CHECK struct error *map_refresh(struct op *op, struct engine *engine,
	const struct mailbox_finder *finder, const struct log_row *rows, size_t count,
	struct mutations *out);

/* Decode and encode one chunk. */
MUST_CHECK struct error *map_decode_chunk(
	struct op *op, struct slice bytes, uint32_t chunk, struct snapshot_builder *builder);
struct slice map_encode_chunk(
	struct op *op, const struct snapshot_builder *builder, uint32_t chunk);
