#pragma once

/* What the log makes of some of the rows. It is read a page at a time, and only their changes are
 * kept. All changes of one row are in the same share. */

#include "mail/store/internal.h"
#include "mail/repair/repair.h"

struct log_selection {
	struct mailbox_id mailbox; /* nil: all rows that are held against the log */
	const struct uid_set *uids;
	bool is_vault;  /* of all, only its rows */
	uint64_t after; /* the log up to this MODSEQ is skipped */
	uint32_t share;
	uint32_t shares; /* 0: all of them if they are few, else they are only counted */
	const struct repair_scope *scope; /* keeps the pace and may stop it; NULL: nobody does */
};

struct log_share {
	struct arena arena;
	size_t change_count;
	bool is_too_large;         /* changes are missing from it */
	struct row_changes rows;   /* of messages, places and sharers */
	struct row_changes others; /* of the vault, and of keys of deliveries */
	struct hash_map marks;     /* for repair_vault */
	uint64_t first;            /* MODSEQ of the log's first row; 0: it has none */
	bool has_beginning;
	/* The MODSEQ behind the last hole, 0 if there is none: what a row comes to is only known
	 * from a log that is whole from that row's beginning. */
	uint64_t whole_from;
};

/* Of the changes up to `newest`. Damage to the log is logged and counted if `shares` is 0.
 * log_share_done is due even if it fails. */
MUST_CHECK struct error *log_share_read(struct op *op, struct mail_store *store,
	struct account_id account, const struct log_selection *only, uint64_t newest,
	struct log_share *ret_share, struct account_repair_report *inout_report);
void log_share_done(struct log_share *share);
