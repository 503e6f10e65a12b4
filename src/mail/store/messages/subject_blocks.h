#pragma once

/* Stores blocks of sort keys that hold subjects, so that none outlasts its message's summary.
 * docs/design/search.md explains the order of the steps. Any thread. */

#include "mail/store/mailbox.h"

struct subject_block {
	struct uuid id;
	struct account_id account;
	struct mailbox_id mailbox;
	/* The messages whose subjects are in `entries`; at least one. */
	const struct message *messages;
	size_t count;
	struct slice entries;
};

bool subject_blocks_are_stored(const struct mail_store *store);

/* Stores nothing if one of the messages has left the mailbox. */
MUST_CHECK struct error *subject_block_put(
	struct op *op, struct mail_store *store, const struct subject_block *block);

MUST_CHECK struct error *subject_block_decrypt(struct op *op, struct mail_store *store,
	struct uuid id, struct slice stored, struct slice *ret_entries);

/* Deletes each block that may hold the subject of one of these messages, which must be in no
 * mailbox. The deletes also win over a subject_block_put() that is still running. */
MUST_CHECK struct error *subject_blocks_erase(struct op *op, struct mail_store *store,
	struct account_id account, const struct message_id *messages, size_t count);
