#pragma once

/* What repair, undo and backups need to know about the vault's rows. Only folders under mail/
 * include this. */

#include "mail/store/internal.h"

/* Lists deleted messages that no node can have collected yet, including restored and purged
 * ones. */
MUST_CHECK struct error *vault_list_unexpired(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id **ret_ids, size_t *ret_count);

/* The idempotency key of the append that restores a deletion, so that retries restore it only
 * once. */
struct slice vault_idempotency_key(struct op *op, struct message_id id, uint64_t modseq);

/* The key of the empty commit that logs a restore or a purge: vault_idempotency_key() with the
 * state XORed into its first byte. */
struct slice vault_mark_key(
	struct op *op, struct message_id id, uint64_t modseq, enum gone_state state);

/* Adds a collection candidate that does not wait for the grace period. */
void put_purged(struct mutations *out, struct message_id id, const struct message_deletion *gone);

/* Returns true if this deletion record keeps its message in the vault, provided that the message is
 * in no mailbox. */
bool vault_keeps(const struct message_deletion *gone, bool is_on_hold);

/* No deletion before this time is in the vault. */
uint64_t vault_scan_start_us(struct account_id account, bool is_on_hold);

struct message_rows;
/* These two functions are the steps of vault_restore() before and after the append. The request has
 * no mailbox yet. */
MUST_CHECK struct error *vault_request(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, const struct message_rows *rows,
	struct append_request *ret_request);
/* `is_logged` means that the account's own log has the append, with the request's idempotency
 * key. */
MUST_CHECK struct error *vault_mark_restored(struct op *op, struct mail_store *store,
	struct message_id id, const struct message_rows *rows, bool is_logged);

struct read_ahead;
/* Adds the deleted message's content to the cursor, unless its rows lack the size. */
void vault_read_ahead(struct read_ahead *ahead, const struct message_rows *rows);

bool vault_has(const struct message_rows *rows, struct account_id account, bool is_on_hold);

/* The error for a message that is not in the vault. */
struct error *vault_lacks(struct op *op, struct message_id id);

/* Reads the rows of the messages. If one has no deletion record, or still has a location, repairs
 * the vault from the log and reads them again. */
MUST_CHECK struct error *vault_read_rows(struct op *op, struct mail_store *store,
	struct account_id account, const struct message_id *ids, size_t count,
	struct message_rows *ret_rows);

/* Returns the empty commit that logs a restore or a purge, with the key of vault_mark_key(). */
struct commit_change vault_mark_change(struct op *op, struct message_id id,
	const struct message_rows *rows, enum gone_state state);

/* Rewrites the deletion record with a new state. Its version is above that of the expunge, so the
 * mark survives if the expunge is applied again. */
void vault_put_mark(struct op *op, struct message_id id, const struct message_rows *rows,
	enum gone_state state, struct mutations *out);

/* Completes the purge that an INTENT_PURGE records. Does nothing while the request that wrote the
 * intent may still complete the purge itself. */
MUST_CHECK struct error *vault_finish_purge(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid intent, struct slice detail);
