#pragma once

/* Reads a message's rows in message_table, overlaid with the unapplied log. Only folders under
 * mail/ include this. */

#include "base/buf.h"
#include "mail/store/internal.h"

/* The projection changes that the unapplied log implies, chained by message. */
struct pending_changes {
	struct account_id account;
	struct row_changes changes;
	uint64_t modseq;      /* the applied rows plus these changes cover the log up to here */
	size_t *next;         /* per change: 1 + the index of the same message's previous change */
	struct hash_map last; /* message_id -> 1 + the index of its last change */
};

struct message_rows {
	uint64_t modseq; /* the account's MODSEQ that these rows reflect */
	bool has_summary;
	struct message_summary_columns summary;
	struct buf places; /* a mailbox id and a UID for each location */
	/* The locations' rows, including those of older generations. */
	struct engine_row *locations;
	size_t location_count;
	bool has_gone;
	uint64_t deletion_version;
	struct message_deletion gone;
};

/* The caller initialises and frees `pending->last`. It must read `state` before any message row, so
 * that every change is either in the rows or in the overlay. */
MUST_CHECK struct error *pending_changes_find(struct op *op, struct mail_store *store,
	struct account_id account, const struct account_static *state,
	struct pending_changes *pending);
MUST_CHECK struct error *message_rows_read(struct op *op, struct mail_store *store,
	const struct pending_changes *pending, struct message_id id, struct message_rows *ret_rows);

/* Calls both functions above for one message. */
MUST_CHECK struct error *message_rows_now(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, struct message_rows *ret_rows);

/* These read several messages side by side. `ret_rows` receives one item for each id. */
MUST_CHECK struct error *message_rows_read_many(struct op *op, struct mail_store *store,
	const struct pending_changes *pending, const struct message_id *ids, size_t count,
	struct message_rows *ret_rows);
MUST_CHECK struct error *message_rows_now_many(struct op *op, struct mail_store *store,
	struct account_id account, const struct message_id *ids, size_t count,
	struct message_rows *ret_rows);
