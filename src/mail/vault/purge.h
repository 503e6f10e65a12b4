#pragma once

/* Purges many deleted messages with few writes. */

#include "mail/vault/vault.h"

/* Like vault_purge(), for a list of messages. It skips those that have left the vault, and counts
 * the others. After an error the same call can be repeated. */
MUST_CHECK struct error *vault_purge_many(struct op *op, struct mail_store *store,
	struct account_id account, const struct message_id *ids, size_t count, size_t *ret_purged);

struct purge_query {
	struct message_id id, origin;
	bool was_purged; /* result */
};

/* Finds out which of these messages of `account` were purged, themselves or as a later copy with
 * the same origin. If they are to be restored to another account, a purge in that `target` counts
 * too, and so does the purge of a restored copy in any account. Purges from before feature level 9
 * are not known. */
MUST_CHECK struct error *vault_find_purged(struct op *op, struct mail_store *store,
	struct account_id account, struct account_id target, struct purge_query *queries,
	size_t count);

/* Advances the account's MODSEQ. Call it after the last vault_purge_many(). Before feature level 6,
 * an interrupted purge may have marked messages without advancing the MODSEQ. Backups would then
 * keep an image of the account from before the purge. */
MUST_CHECK struct error *vault_purge_finish(
	struct op *op, struct mail_store *store, struct account_id account);
