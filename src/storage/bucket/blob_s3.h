#pragma once

/* Content as objects in an S3 store: one bucket, below a prefix. */

#include "base/setting.h"
#include "storage/blob/blob.h"
#include "wire/s3/s3.h"

struct blob_s3_config {
	struct s3_config client;
	const char *prefix;     /* the prefix of every key; NULL: none */
	bool allows_versioning; /* a versioned bucket raises no health finding */
	/* The row store, or NULL. Its rows are used to verify objects without checksum metadata,
	 * and its clone state may forbid removals. */
	struct engine *rows;
};

/* The configured settings. */
extern struct blob_s3_config blob_s3_config, blob_fallback_s3_config;
extern const struct setting blob_s3_settings[];

/* Sends no request yet. ERR_INVALID: the configuration cannot be used. */
MUST_CHECK struct error *blob_s3_open(
	struct op *op, const struct blob_s3_config *config, struct blob_store **ret_store);

/* Checks that the bucket is usable. ERR_DENIED and ERR_NOT_FOUND are definite refusals by the
 * store. */
MUST_CHECK struct error *blob_s3_check(struct op *op, struct blob_store *store);

/* Raises or clears the health finding about a versioned bucket. One thread at a time. */
MUST_CHECK struct error *blob_s3_check_versioning(struct op *op, struct blob_store *store);

/* ---- Permission to remove objects. These also accept a store that is not a bucket. ---- */

struct token;

/* Adds the bucket to those that the clone detection token (copies/token.h) covers, so that removals
 * wait for the token's checks. Call it before any removal. `store` may be NULL. */
void blob_s3_use_token(struct blob_store *store, struct token *token);

/* Checks whether removals are allowed now. ERR_INVALID: removals are paused until a take-over.
 * ERR_CONFLICT: removals wait for the clone detection token. `store` may be NULL. */
MUST_CHECK struct error *blob_s3_check_removal(struct op *op, struct blob_store *store);

static inline bool blob_s3_removal_is_deferred(const struct error *err)
{
	return err && (err->kind == ERR_INVALID || err->kind == ERR_CONFLICT);
}

/* Removes an object that this process has just written, and that no row refers to. This needs no
 * permission to remove. */
MUST_CHECK struct error *blob_s3_remove_probe(
	struct op *op, struct blob_store *store, struct blob_id id);

/* ---- Markers: empty objects "PREFIXinstallation/NAME"; see blob_owner.h ---- */

const char *blob_s3_marker_key(struct op *op, struct blob_store *store, struct slice name);
MUST_CHECK struct error *blob_s3_list_markers(
	struct op *op, struct blob_store *store, struct slice **ret_names, size_t *ret_count);
MUST_CHECK struct error *blob_s3_put_marker(
	struct op *op, struct blob_store *store, const char *name);
MUST_CHECK struct error *blob_s3_remove_marker(
	struct op *op, struct blob_store *store, const char *name);

/* Has the last write or read of content failed? */
bool blob_s3_has_failed(struct blob_store *store);

/* If the last write or read of content failed, repeats that kind of request on a marker, so that
 * the health finding follows the store on an idle node too. */
void blob_s3_retry_failed(struct op *op, struct blob_store *store, const char *name);
