#pragma once

/* Derives from the log the changes to a subset of the rows, called a share, so that a repair's
 * memory is bounded. The log is read a page at a time. All changes to one row belong to the same
 * share. */

#include "mail/store/internal.h"
#include "mail/repair/repair.h"

struct log_share;

struct log_selection {
	struct mailbox_id mailbox; /* nil: all rows that are verified against the log */
	const struct uid_set *uids;
	bool is_vault;  /* select only the rows that the vault depends on */
	uint64_t after; /* the log up to this MODSEQ is skipped */
	uint32_t share;
	/* The number of shares; 0: keep all changes, or only count them if there are too many. */
	uint32_t shares;
	const struct repair_scope *scope; /* paces the read and may stop it; may be NULL */
	/* Optional. It is called whenever the share is full, and the share is then emptied. The log
	 * is thus read only once, but the changes to one row may be spread over several calls. */
	struct error *(*take_full)(struct op *op, void *context, const struct log_share *share);
	void *context;
};

struct log_share {
	struct arena arena;
	size_t change_count;
	bool is_too_large;       /* some changes were counted but not kept */
	struct row_changes rows; /* changes to message rows, locations, grants and thread keys */
	/* Changes to deletion records, vault rows and idempotency keys. */
	struct row_changes others;
	struct hash_map marks; /* the restores and purges in the log, for repair_vault() */
	bool was_full;
	/* The idempotency keys (vault_add_key()) of the log rows since take_full first ran. */
	struct buf later_keys;
	uint64_t first; /* MODSEQ of the log's first row; 0: it has none */
	bool has_beginning;
	/* The first MODSEQ after the log's last gap, or 0 if it has none. The log determines a
	 * row's value only if it is complete since the row was created. */
	uint64_t gapless_from_modseq;
};

/* The number of changes that one share should hold. */
size_t log_share_capacity(const struct log_selection *only);

/* Reads the share's changes up to `newest`. Damage to the log is logged and counted only if
 * `shares` is 0. The caller must call log_share_done(), even after an error. */
MUST_CHECK struct error *log_share_read(struct op *op, struct mail_store *store,
	struct account_id account, const struct log_selection *only, uint64_t newest,
	struct log_share *ret_share, struct account_repair_report *inout_report);
void log_share_done(struct log_share *share);
