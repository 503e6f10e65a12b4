#pragma once

/* The token by which a store notices an identical clone on its bucket, or its own rollback.
 * clone_state.c defines the terms, and docs/design/copies.md explains the steps. */

#include "storage/blob/blob.h"
#include "storage/copies/clone_state.h"

/* Tokens and conflict markers are empty objects named "token_INSTALLATION_DATA-CENTRE_COUNT_NONCE".
 * A conflict marker's nonce is 0. */
#define TOKEN_MARKER "token_"
#define TOKEN_BUCKETS_MAX 2
#define TOKEN_WAIT_PERIODS 3

/* These operations behave like the functions for markers in blob_s3.h. */
struct marker_ops {
	struct error *(*list)(struct op *op, struct blob_store *bucket, struct slice **ret_names,
		size_t *ret_count);
	struct error *(*put)(struct op *op, struct blob_store *bucket, const char *name);
	struct error *(*remove)(struct op *op, struct blob_store *bucket, const char *name);
};

/* Each node has one of these. It borrows the engine and the buckets. */
struct token {
	struct engine *engine;
	const struct marker_ops *markers;
	struct blob_store *buckets[TOKEN_BUCKETS_MAX];
	size_t bucket_count;

	/* Private; zero at the start. */
	uint64_t last_count;        /* the counter after this node's last period */
	_Atomic uint64_t last_jump; /* the counter jump from which periods_waited is counted */
	_Atomic unsigned periods_waited;
};

/* Compares the buckets with the clone state, and writes nothing. Any thread. */
MUST_CHECK struct error *token_find_evidence(
	struct op *op, const struct token *token, enum clone_evidence *ret_evidence);

/* Records any evidence, and writes a conflict marker if a token is foreign. Without evidence,
 * `ends_period` advances the token. One thread at a time. */
MUST_CHECK struct error *token_round(struct op *op, struct token *token, bool ends_period);

/* Fails with ERR_CONFLICT while content must not be removed yet, because a clone may exist. The
 * caller must have checked that the clone state allows removals. op->is_only_copy skips the
 * waiting period, but not the check for evidence. Any thread. */
MUST_CHECK struct error *token_require_no_clone(struct op *op, const struct token *token);
