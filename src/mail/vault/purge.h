#pragma once

/* Purges many deleted messages with few writes. */

#include "mail/vault/vault.h"

/* Like vault_purge(), for a list of messages. It skips those that have left the vault, and counts
 * the others. After an error the same call can be repeated. */
MUST_CHECK struct error *vault_purge_many(struct op *op, struct mail_store *store,
	struct account_id account, const struct message_id *ids, size_t count, size_t *ret_purged);

/* Was this message of the account purged, or a later copy with the same origin? Purges from before
 * feature level 9 are not known. */
MUST_CHECK struct error *vault_was_purged(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, struct message_id origin, bool *ret_was);

/* Was a restored copy of this message purged, in any account? */
MUST_CHECK struct error *vault_was_copy_purged(struct op *op, struct mail_store *store,
	struct message_id id, struct message_id origin, bool *ret_was);

/* Advances the account's MODSEQ. Call it after the last vault_purge_many(). Before feature level 6,
 * an interrupted purge may have marked messages without advancing the MODSEQ. Backups would then
 * keep an image of the account from before the purge. */
MUST_CHECK struct error *vault_purge_finish(
	struct op *op, struct mail_store *store, struct account_id account);
