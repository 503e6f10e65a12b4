#pragma once

/* Reports which messages and folders of an account were created, updated or destroyed since a
 * MODSEQ. It is protocol-neutral, and does not check rights. */

#include "mail/store/mailbox.h"

enum change_kind { CHANGE_CREATED, CHANGE_UPDATED, CHANGE_DESTROYED };

/* A message is created with its first copy and destroyed with its last. Other copies, moves and
 * flag changes update it. */
struct message_change {
	struct message_id id;
	struct uuid thread_id;
	enum change_kind kind;
};

struct folder_change {
	struct mailbox_id id;
	enum change_kind kind;
	bool only_counts; /* of an update: only its messages have changed */
};

/* Each id appears once, in ascending order. What was both created and destroyed is left out. */
struct account_changes {
	/* False: the caller must read the account afresh. `since` is not a MODSEQ of this account,
	 * the log after it has expired or has format 1, or there are too many changes. */
	bool is_known;
	uint64_t modseq; /* the changes lead to this state */
	bool has_more;
	struct message_change *messages;
	size_t message_count;
	struct folder_change *folders;
	size_t folder_count;
};

/* Reads at most `commits` commits (at least 1); each changes up to 1,000 messages, except for the
 * deletion of a folder. The same `since` and `modseq` always give the same messages, so a caller
 * can page within a result. */
MUST_CHECK struct error *account_changes_since(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t since, size_t commits,
	struct account_changes *ret_changes);
