#pragma once

/* Stores the tokens for the admin API over HTTP. Each token has 256 random bits, and only its hash
 * is stored.
 *
 * A node caches the tokens for five seconds, so a revocation on another node takes effect within
 * that time. After that, no token is accepted until the store can be read. Thread-safe. */

#include "storage/engine/engine.h"
#include "storage/schema/admin.h"

struct admin_tokens;

struct admin_token_info {
	struct uuid id;
	struct admin_token token;
	uint64_t used_us; /* approximate; 0: no use is known */
};

/* The result borrows the engine. */
struct admin_tokens *admin_tokens_new(struct engine *engine);
void admin_tokens_free(struct admin_tokens *tokens);

/* Finds the token whose secret followed "Authorization: Bearer". ERR_DENIED: the token is unknown
 * or has expired. */
MUST_CHECK struct error *admin_token_find(struct op *op, struct admin_tokens *tokens,
	struct slice secret, struct admin_token_info *ret_info);

/* Lists the tokens in order of id. */
MUST_CHECK struct error *admin_token_list(struct op *op, struct admin_tokens *tokens,
	struct admin_token_info **ret_infos, size_t *ret_count);

/* Creates a token, and fills in its hash and creation time. *ret_secret cannot be retrieved
 * later. */
MUST_CHECK struct error *admin_token_create(struct op *op, struct admin_tokens *tokens,
	struct admin_token *token, struct uuid *ret_id, struct slice *ret_secret);

/* ERR_NOT_FOUND: no token has this id. */
MUST_CHECK struct error *admin_token_revoke(
	struct op *op, struct admin_tokens *tokens, struct uuid id);
