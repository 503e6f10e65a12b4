#pragma once

/* The interface for log followers: code that asynchronously derives data from an account's mail and
 * must miss no change, such as a search index. A follower's cursor is the MODSEQ up to which it has
 * processed the account's log. */

#include "storage/commit/head.h"
#include "mail/store/mailbox.h"

struct account_location {
	struct mailbox_id mailbox;
	uint32_t uid;
};

struct account_changes {
	uint64_t modseq; /* the new cursor, once the caller has processed these changes */
	/* False if `since` is not in the account's history (it was restored from an older copy), or
	 * the log does not reach back that far. The caller must then rebuild its data. */
	bool is_complete;
	/* A deleted message has left the vault early: it was purged, or restored to another
	 * account. */
	bool has_purge;
	size_t log_rows;               /* the number of log rows read */
	struct account_location *gone; /* the message locations removed after `since` */
	size_t gone_count;
	struct mailbox_list
		mailboxes; /* the account's mailboxes; the list may be newer than `modseq` */
};

/* Returns the changes after the cursor `since`. If `since` is 0, the caller knows nothing yet, so
 * `gone` is empty. ERR_NOT_FOUND: no such account. */
MUST_CHECK struct error *account_changes_since(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t since, struct account_changes *ret_news);

/* Was this ever the account's current MODSEQ? False if the log no longer shows it. */
MUST_CHECK struct error *account_history_has_modseq(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t modseq, bool *ret_has);

/* A summary of the account's head. */
struct account_status {
	uint64_t modseq;
	struct slice address;
	uint64_t used_bytes;
	uint64_t used_count;
	bool is_here;      /* this node is in the account's home, and the head is not a copy */
	bool is_read_only; /* the home does not respond, so a copy of the head is shown */
	const char *home;  /* the home data centre; NULL: the engine knows none */
};

/* ERR_NOT_FOUND: no such account. */
MUST_CHECK struct error *account_status_get(struct op *op, struct mail_store *store,
	struct account_id account, struct account_status *ret_facts);

/* Reads the account's MODSEQ with one small read. It does not load the head into memory, because
 * another node may be serving the account. *ret_modseq is 0 if there is no such account. */
MUST_CHECK struct error *account_stored_modseq(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_modseq);

/* A page of the log, for a follower that must see every row. */
struct account_log_part {
	struct account_status facts;
	/* False if rows between `since` and this page are no longer kept, or `since` is not in the
	 * log. The page then starts at the next row that is kept, or at the oldest one. */
	bool is_complete;
	bool has_more;        /* more rows follow this page */
	struct log_row *rows; /* ascending */
	size_t count;
};

/* Reads a page of the log after `since`. With `is_point`, `since` is a MODSEQ that the account once
 * had; otherwise it is a time. ERR_NOT_FOUND: no such account. */
MUST_CHECK struct error *account_log_since(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t since, bool is_point,
	struct account_log_part *ret_part);

/* Lists each account that has a dirty marker, once, in the arena: accounts that changed in the last
 * few hours, and accounts for which a follower is lagging. */
MUST_CHECK struct error *mail_store_dirty_accounts(struct op *op, struct mail_store *store,
	struct account_id **ret_accounts, size_t *ret_count);

/* Lists every account, in the arena. */
MUST_CHECK struct error *mail_store_all_accounts(struct op *op, struct mail_store *store,
	struct account_id **ret_accounts, size_t *ret_count);

/* As mail_store_dirty_accounts(), for catching up after a crash without visiting every account.
 * Returns none on a shared engine, where the markers do not belong to one node. */
MUST_CHECK struct error *mail_store_unsettled(struct op *op, struct mail_store *store,
	struct account_id **ret_accounts, size_t *ret_count);

/* Registers a follower. An account's dirty markers are kept while `is_behind` returns true for it.
 * See commit_follow(). */
void mail_store_follow(struct mail_store *store,
	bool (*is_behind)(void *context, struct account_id account), void *context);
