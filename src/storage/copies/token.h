#pragma once

/* The token by which a store notices an identical clone on its bucket, or its own rollback.
 * docs/design/copies.md explains the steps. */

#include "storage/blob/blob.h"
#include "storage/copies/clone_state.h"

/* Tokens and notes are markers named "token_INSTALLATION_DATA-CENTRE_COUNT_NONCE". A note's nonce
 * is 0. */
#define TOKEN_MARKER "token_"
#define TOKEN_BUCKETS_MAX 2
#define TOKEN_WAIT_PERIODS 3

/* As the functions for markers in blob_s3.h. */
struct marker_ops {
	struct error *(*list)(struct op *op, struct blob_store *bucket, struct slice **ret_names,
		size_t *ret_count);
	struct error *(*put)(struct op *op, struct blob_store *bucket, const char *name);
	struct error *(*remove)(struct op *op, struct blob_store *bucket, const char *name);
};

/* One node's part. It borrows everything. */
struct token {
	struct engine *engine;
	const struct marker_ops *markers;
	struct blob_store *buckets[TOKEN_BUCKETS_MAX];
	size_t bucket_count;

	/* Private; zero at the start. */
	uint64_t last_count;        /* after this node's last period */
	_Atomic uint64_t last_jump; /* the periods are counted since this leap */
	_Atomic unsigned periods_waited;
};

/* Compares the buckets with the record, and writes nothing. Any thread. */
MUST_CHECK struct error *token_find_evidence(
	struct op *op, const struct token *token, enum clone_evidence *ret_evidence);

/* Records a sign, and answers it with a note. Without one, `ends_period` advances the token. One
 * thread at a time. */
MUST_CHECK struct error *token_round(struct op *op, struct token *token, bool ends_period);

/* For a store whose standing allows removals. ERR_CONFLICT: they must wait. With op->is_only_copy,
 * only a sign of another store stops them. Any thread. */
MUST_CHECK struct error *token_require_no_clone(struct op *op, const struct token *token);
