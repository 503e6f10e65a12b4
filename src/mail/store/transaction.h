#pragma once

/* Several operations on one account as one commit: appends to several folders, flag changes,
 * copies, moves and expunges. All of them happen or none, and one idempotency key covers them all.
 */

#include "mail/store/outbox.h"

#define TRANSACTION_STEPS_MAX 128

enum mail_step_kind {
	MAIL_APPEND,
	MAIL_CHANGE_FLAGS,
	MAIL_COPY,
	MAIL_MOVE,
	MAIL_EXPUNGE,
	MAIL_ENSURE_FOLDER, /* creates and subscribes to `path`, unless it exists */
	MAIL_SEND,          /* puts `send` into the outbox, unless an entry has its id */
	MAIL_REQUIRE,       /* fails the transaction unless all of the messages are there */
};

/* Steps run in order, and each sees what the earlier ones did. */
struct mail_step {
	enum mail_step_kind kind;
	struct append_request append; /* MAIL_APPEND; its account and key are ignored */

	/* The other kinds of step work on these messages. UIDs that are gone are skipped. */
	struct mailbox_id mailbox;
	const struct uid_set *uids;
	/* If set, this replaces `mailbox` and `uids`: the step works on the message that the
	 * earlier step `of_append` appends. Copying that message puts it into several folders while
	 * it is stored once. `of_append` may also be a MAIL_COPY, and the step then works on its
	 * copies. */
	const struct mail_step *of_append;
	struct flag_change flags; /* MAIL_CHANGE_FLAGS */
	struct mailbox_id to;     /* MAIL_COPY, MAIL_MOVE; nil: the folder at `path` */
	struct slice path;
	uint32_t special_use; /* MAIL_ENSURE_FOLDER */
	struct outbox_entry send;

	/* Results, by kind. They are not filled in for a repeated transaction. */
	struct append_result appended;
	struct flag_result flagged;
	struct copy_result copied;
	struct expunge_result expunged;
	bool is_in_outbox;
};

struct mail_transaction {
	struct account_id account;
	/* The idempotency key, of IDEMPOTENCY_KEY_SIZE bytes, or empty. It is used up only if
	 * something changes. */
	struct slice once_key;
	struct mail_step *steps;
	size_t count;
	struct document_guard *guard; /* NULL: none */
	/* If not 0, the transaction fails unless the account is at this MODSEQ. */
	uint64_t if_modseq;
	bool is_stale;        /* result: `if_modseq` or a MAIL_REQUIRE step caused ERR_NOT_FOUND */
	bool was_done_before; /* result: the key was seen, and nothing was changed now */
};

/* Fails as the single operations do. ERR_LIMIT also means that the transaction is too large for one
 * commit: the steps may work on 1,000 messages in all. */
MUST_CHECK struct error *mailbox_transact(
	struct op *op, struct mail_store *store, struct mail_transaction *transaction);
