#pragma once

/* Chooses and opens the store for message content. */

#include "programs/runtime/data_directory.h"
#include "storage/blob/blob.h"
#include "storage/engine/engine.h"

/* The names of enum blob_compression in the settings. */
extern const char *const content_compressions[];

/* content.cache; 0 disables the cache. */
extern uint64_t content_cache_bytes;

/* content.inline_max; 0 disables inline content. */
extern uint64_t content_inline_max;

enum content_store {
	CONTENT_ENGINE,
	CONTENT_FILE,
	CONTENT_S3,
	CONTENT_CASSANDRA,
	CONTENT_POSTGRESQL
};

/* content.fallback_store */
enum content_fallback { FALLBACK_NONE, FALLBACK_DATABASE, FALLBACK_S3 };
extern const char *const content_fallbacks[];
extern int content_fallback;

/* The stores' names, as in storage/copies/store_record.h. NULL: there is no fallback. */
const char *content_name(struct arena *arena, enum content_store store);
const char *content_fallback_name(struct arena *arena);

/* Validates the store's settings. On ERR_INVALID, *ret_setting names the faulty one. */
MUST_CHECK struct error *content_check(
	struct op *op, enum content_store store, const char **ret_setting);

/* What content_probe checks. Zero it before content_open. */
struct content_source {
	char *folder;              /* the directory of content files; NULL: there is none */
	struct blob_store *s3;     /* borrowed from the opened store; NULL: there is none */
	struct blob_owner *owner;  /* set if `s3` is set */
	struct blob_store *stored; /* borrowed: the layer below compression and encryption */
	bool was_unavailable;      /* the bucket did not answer when it was opened */
	unsigned probes;
	uint64_t owner_due_ns; /* when a probe next reads the bucket's owner markers */
	/* Borrowed: the stores below all layers. `fallback` may be NULL. */
	struct blob_store *primary, *fallback;
	struct blob_owner *fallback_owner;
};

/* Returns the store to ask whether removals must wait: the bucket, or else the fallback store. The
 * blob_s3 functions allow every removal from a store that is NULL or not a bucket. */
static inline struct blob_store *content_bucket(const struct content_source *source)
{
	return source->s3 ? source->s3 : source->fallback;
}

/* An unreachable object store is opened with a warning, because only operations on content need it.
 * One that rejects our credentials is an error. */
MUST_CHECK struct error *content_open(struct op *op, enum content_store store,
	const struct data_directory *data, struct engine *engine, struct content_source *source,
	struct blob_store **ret_blobs);

/* Before a node serves: fails if the object store is another installation's. If that cannot be
 * decided now, content_probe decides it later, and no orphans are collected until then. */
MUST_CHECK struct error *content_claim(struct op *op, struct content_source *source);

/* Checks the store and updates its health findings. False: it failed. One thread at a time. */
bool content_probe(struct content_source *source, const _Atomic bool *is_stopping);

void content_source_done(struct content_source *source);
