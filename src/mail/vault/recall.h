#pragma once

/* A recalled message is in the vault, and has a mark that keeps its user from listing or restoring
 * it, and keeps an undo from bringing it back. Any thread. */

#include "mail/store/mailbox.h"

/* One message of one account, and the search on whose behalf it is recalled. */
struct recall_target {
	struct account_id account;
	struct message_id message;
	struct uuid search;
};

/* `ret_are` receives one result for each id. */
MUST_CHECK struct error *vault_are_recalled(struct op *op, struct mail_store *store,
	struct account_id account, const struct message_id *ids, size_t count, bool *ret_are);

/* Marks the message, and then expunges it from every folder that has it now. It can be repeated.
 * *inout_flags gains the flags of those copies. *ret_exists is false if neither a folder nor the
 * vault has the message. ERR_CONFLICT: a client keeps moving it. */
MUST_CHECK struct error *vault_recall(struct op *op, struct mail_store *store,
	struct recall_target target, uint16_t *inout_flags, bool *ret_exists);

/* Restores the message to the folders that vault_recall() took it from, whatever the quota, and
 * removes the mark. An unshared folder stands in for one that has been deleted. It can be repeated.
 * *ret_id is the id that the message has afterwards. ERR_NOT_FOUND: the vault no longer has it.
 * ERR_EXISTS: another search has recalled it. */
MUST_CHECK struct error *vault_put_back(struct op *op, struct mail_store *store,
	struct recall_target target, struct message_id *ret_id);

/* Only removes the mark, for an account that has no folders any more. ERR_EXISTS: as above. */
MUST_CHECK struct error *vault_unmark_recalled(
	struct op *op, struct mail_store *store, struct recall_target target);

/* Reads a message from a folder or from the vault, also if a restore has given it a new id.
 * ERR_NOT_FOUND: it is in neither. */
MUST_CHECK struct error *vault_read_anywhere(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, struct slice *ret_bytes);
