#pragma once

/* Proves that a new content store can replace an old one. It starts from the rows, so it does not
 * depend on any listing of either store. Every message, queued mail and document has rows under the
 * id of its content, without which garbage collection would remove that content. */

#include "storage/blob/blob.h"

struct content_proof {
	struct engine *engine;    /* the database that the server will use */
	struct blob_store *store; /* the new content store */
	/* If set, `store` is below the layer of inline content, which stays in the rows. */
	bool skips_inline;
	bool is_alone; /* no node serves from the new store, so more reads may run at once */
	/* Copies content from the old store, when the new store cannot serve it. ERR_NOT_FOUND and
	 * ERR_CORRUPT must prove that the old store cannot serve it either. Any other error ends
	 * the proof. It is called for one id at a time, so memory does not add up. */
	struct error *(*copy_from_old)(struct op *op, void *context, struct blob_id id);
	/* Called with a description of content that mail needs and that neither store can serve. */
	void (*report_lost)(void *context, const char *text);
	void *context;
};

/* Does a partition of this table stand for the content that has its id? */
bool content_proof_covers(const struct table *table);

/* Lists the next page of blob ids that the rows refer to. The position is empty at the start, and
 * again at the end. The new position is in the arena. */
MUST_CHECK struct error *content_proof_list_blobs(struct op *op, struct engine *engine,
	struct slice *inout_position, struct blob_id **ret_ids, size_t *ret_count);

/* Confirms that content which the old store did not find is really missing. It fails if the rows
 * need the content and the store's folder may be the wrong one (blob_file.h). */
MUST_CHECK struct error *content_confirm_missing(
	struct op *op, struct engine *engine, struct blob_store *old, struct blob_id id);

/* After success, each of these blobs is either readable from the new store, or unreadable in the
 * old store too. */
MUST_CHECK struct error *content_prove(
	struct op *op, const struct content_proof *proof, const struct blob_id *ids, size_t count);
