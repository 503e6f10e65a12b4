#pragma once

/* Inside mailbox/ only: the rows of single messages as they are now, with what the log means for
 * them laid over. */

#include "base/buf.h"
#include "mail/store/internal.h"

/* The changes that the log's tail means for single messages, chained by message. */
struct owed {
	struct account_id account;
	struct row_changes changes;
	uint64_t modseq;      /* they, and what is applied, reach up to here */
	size_t *next;         /* the change of the same message before this one, + 1 */
	struct hash_map last; /* message_id -> its last change, + 1 */
};

struct message_rows {
	uint64_t modseq; /* of the account, which they tell of */
	bool has_summary;
	struct message_summary_columns summary;
	struct buf places; /* the mailbox's id and the UID of each */
	bool has_gone;
	uint64_t gone_version;
	struct message_deletion gone;
};

/* `owed->last` is the caller's to init and free. `state` is read before any row is, so that nothing
 * falls between. */
MUST_CHECK struct error *pending_changes_find(struct op *op, struct mail_store *store,
	struct account_id account, const struct account_static *state, struct owed *owed);
MUST_CHECK struct error *message_rows_read(struct op *op, struct mail_store *store,
	const struct owed *owed, struct message_id id, struct message_rows *ret_rows);

/* Both for one message. */
MUST_CHECK struct error *message_rows_now(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, struct message_rows *ret_rows);
