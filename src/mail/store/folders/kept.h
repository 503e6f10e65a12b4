#pragma once

/* Folders that keep another server's UIDVALIDITY and UIDs. A kept UID always names the same message
 * as on that server: a folder that cannot promise this gets a new UIDVALIDITY. Messages get their
 * UIDs through append_request.uid. */

#include "mail/store/store.h"

/* A folder's UIDVALIDITY and counters, as the other server reports them. */
struct source_numbers {
	uint32_t uidvalidity, uidnext;
	uint64_t highest_modseq; /* 0: the other server reports none */
};

struct uid_keeping {
	struct mailbox_id mailbox; /* may change: an empty folder that has had mail is replaced */
	struct source_numbers source;
	bool may_begin;   /* an empty folder takes the source's UIDVALIDITY */
	bool is_complete; /* all messages are imported, so UIDNEXT becomes the source's */
	bool is_kept;     /* result; if false, the folder's UIDVALIDITY differs from the source's */
};

/* Makes a folder keep the source's UIDs. Call it before the first message is imported, so that
 * other mail gets UIDs above the source's, and again after the last one. */
MUST_CHECK struct error *folder_keep_uids(struct op *op, struct mail_store *store,
	struct account_id account, struct uid_keeping *keeping);

/* Returns false if the other server's HIGHESTMODSEQ is too high to keep. Holdfast's MODSEQs are
 * times, so they cannot exceed a value that lies far in the future. */
bool modseq_can_be_kept(uint64_t highest_modseq);

struct mirrored_folder {
	struct mailbox_id id; /* nil: a new, empty folder, whose id is filled in */
	struct slice path;
	uint32_t uidvalidity; /* the UIDVALIDITY for a new folder */
	uint32_t special_use;
};

/* Creates, renames and deletes folders in one commit, so that the account has exactly `folders`.
 * `op` must have claimed the account with account_claim(). The paths must be distinct, pass
 * folder_check_path, and include INBOX. */
MUST_CHECK struct error *folders_mirror(struct op *op, struct mail_store *store,
	struct account_id account, struct mirrored_folder *folders, size_t count);

/* Converts the path to its stored form. ERR_INVALID: no folder can have this path. */
MUST_CHECK struct error *folder_check_path(struct op *op, struct slice *inout_path);

/* ---- For plan functions ---- */

bool folder_keeps_uids(const struct account_mailbox *row);

/* Raises the folder's UIDNEXT to `uidnext` if it is lower, and records the skipped UIDs as a
 * gap. */
void kept_raise_uidnext(struct arena *arena, struct account_mailbox *row, uint32_t uidnext);

/* Raises UIDNEXT above the UIDs that the other server has assigned, for a message that does not
 * come from that server. */
void kept_skip_reserved(struct arena *arena, struct account_mailbox *row);

/* Sets UIDNEXT for a message with this append_request.uid. */
void plan_next_uid(struct op *op, struct commit_plan *plan, struct buf *entry,
	struct mailbox_id mailbox, uint32_t wanted);
