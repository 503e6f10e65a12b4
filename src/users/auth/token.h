#pragma once

/* Secrets that let one user log in without the password: Bearer tokens for JMAP, and app passwords.
 * Only their hashes are stored, and no node caches them. Results are in the operation's arena. Any
 * thread. */

#include "users/auth/backend.h"
#include "storage/schema/user_token.h"

/* The prefix of admin API tokens. */
#define ADMIN_TOKEN_PREFIX "hf_"

struct token_info {
	struct uuid id;
	struct user_token row;
};

/* Creates a token, and fills in its hash and creation time. *ret_secret cannot be retrieved later.
 * ERR_LIMIT: the user has too many tokens. */
MUST_CHECK struct error *token_create(struct op *op, struct accounts *accounts,
	struct account_id account, struct user_token token, struct uuid *ret_id,
	struct slice *ret_secret);

/* Lists the user's tokens of one kind in order of id, including expired tokens. */
MUST_CHECK struct error *token_list(struct op *op, struct accounts *accounts,
	struct account_id account, enum token_kind kind, struct token_info **ret_tokens,
	size_t *ret_count);

/* Revokes a token. The caller ends the user's sessions. ERR_NOT_FOUND: the user has no such
 * token. */
MUST_CHECK struct error *token_revoke(struct op *op, struct accounts *accounts,
	struct account_id account, enum token_kind kind, struct uuid id);

/* *ret_is_valid is false for an unknown or expired token, and for a user who may not log in. */
MUST_CHECK struct error *token_verify(struct op *op, struct accounts *accounts,
	const struct auth_backend *backend, struct slice secret, struct auth_identity *ret_identity,
	bool *ret_is_valid);

/* These two functions test only the form of the secret. */
bool looks_like_user_token(struct slice secret);
bool looks_like_app_password(struct slice password);

/* As token_verify. Case and surrounding white space are ignored. Requires backend->accounts. */
MUST_CHECK struct error *app_password_verify(struct op *op, const struct auth_backend *backend,
	struct slice name, struct slice password, struct auth_identity *ret_identity,
	bool *ret_is_valid);

/* Checks whether the password or token of an earlier login would still be accepted. */
MUST_CHECK struct error *credential_is_current(struct op *op, struct accounts *accounts,
	const struct auth_backend *backend, const struct auth_identity *identity,
	bool *ret_is_current);
