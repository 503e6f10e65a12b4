#pragma once

/* What repair needs to know about the vault's rows. Only folders under mail/ include this. */

#include "mail/store/internal.h"

/* Deleted messages whose grace period has ended on no node, restored and purged ones too. */
MUST_CHECK struct error *vault_young(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id **ret_ids, size_t *ret_count);

/* Of the append that restores: one deletion is restored once, whatever is repeated. */
struct slice vault_once_key(struct op *op, struct message_id id, uint64_t modseq);

/* Of the empty commit that tells that a deletion was restored or purged: the same key, with the
 * state XORed into its first byte. */
struct slice vault_mark_key(
	struct op *op, struct message_id id, uint64_t modseq, enum gone_state state);

/* The candidate that does not wait for the grace period. */
void put_purged(struct mutations *out, struct message_id id, const struct message_gone *gone);
