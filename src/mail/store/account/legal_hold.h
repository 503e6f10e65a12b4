#pragma once

/* While the server, an account's domain or the account itself is on legal hold, none of the
 * account's mail leaves the vault. A scope is a partition key of schema/retention.h. */

#include "mail/store/store.h"
#include "storage/schema/retention.h"

#define RETENTION_SCOPES 3

/* The scopes that apply to an account, the narrowest first. */
void retention_scopes(struct arena *arena, struct account_id account, struct slice address,
	struct slice ret_scopes[static RETENTION_SCOPES]);

/* The call fails unless every data centre has stored the change. */
MUST_CHECK struct error *legal_hold_set(
	struct op *op, struct engine *engine, struct slice scope, bool is_held);

/* Is any of these scopes, of which there are at most RETENTION_SCOPES, on hold? */
MUST_CHECK struct error *legal_hold_find(struct op *op, struct engine *engine,
	const struct slice *scopes, size_t count, bool *ret_is_held);

/* An account that does not exist is not on hold. */
MUST_CHECK struct error *account_is_on_hold(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_is_held);

/* Like account_is_on_hold(), for several accounts whose holds are read together. */
MUST_CHECK struct error *accounts_are_on_hold(struct op *op, struct mail_store *store,
	const struct account_id *accounts, size_t count, bool *ret_is_held);

/* If the account is on hold, this puts mail that it receives but does not store into its vault. A
 * repeated call makes another copy. */
MUST_CHECK struct error *legal_hold_keep(
	struct op *op, struct mail_store *store, struct account_id account, struct slice content);
