#pragma once

/* Restores many deleted messages with few requests to the stores. */

#include "mail/vault/vault.h"

/* Has the effect of calling vault_restore() for the first messages of `ids`, until one fails or a
 * batch is full. The first *ret_done messages are restored, which is at least one without an error.
 * A failure of the whole batch looks like one of the next message, so only a call with one id shows
 * that a message cannot be restored. After any error the call can be repeated for the rest. */
MUST_CHECK struct error *vault_restore_several(struct op *op, struct mail_store *store,
	struct account_id account, const struct message_id *ids, size_t count,
	struct account_id target, struct slice path, size_t *ret_done);
