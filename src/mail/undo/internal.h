#pragma once

/* The history that undo works on. Each folder and each copy of a message has stacks of the steps
 * that have changed it, the latest on top. A commit of an undo pops the steps that it reverts, and
 * every other commit pushes. So what is to be undone is always the run of selected steps on top. */

#include "base/hash_map.h"
#include "mail/undo/change.h"
#include "mail/undo/undo.h"

/* The note in the actor of a commit that gives a folder a temporary name, so that another folder
 * can take its name. */
#define NOTE_TEMPORARY SLICE("temporary")

struct author {
	uint64_t modseq;
	struct actor actor;
	bool is_selected; /* the change matches the request's period and actor */
};

/* A rename or a deletion. */
struct name_step {
	const struct author *author;
	struct slice before;
	struct name_step *below;
};

struct rights_step {
	const struct author *author;
	unsigned before;
	struct rights_step *below;
};

struct grantee {
	struct acl_entry entry; /* the ACL entry, with its current rights */
	struct rights_step *steps;
	struct grantee *next;
};

/* A deleted folder and the folder that is created in its place count as the same folder. */
struct folder {
	struct mailbox_id id;
	struct slice path; /* empty while the folder is deleted */
	struct slice last_path;
	uint32_t special_use;
	bool is_in_scope; /* one of its names is within the request's folder */
	struct name_step *steps;
	struct grantee *grantees;
};

/* A move or a deletion. */
struct location_step {
	const struct author *author;
	struct folder *from, *to;
	struct location_step *below;
};

struct flag_step {
	const struct author *author;
	const struct folder *folder;
	struct slice name;
	bool is_set;
	struct flag_step *below;
};

/* A family is a message and all messages that were restored from it. */
struct family {
	struct message_id *members; /* the newest last */
	size_t member_count;
	struct copy *copies;
};

struct copy {
	struct folder *folder;
	struct mailbox_id mailbox;
	uint32_t uid;
	struct message_id message; /* nil while the log has shown only flag changes of this copy */
	bool is_deleted;
	struct location_step *places;
	struct flag_step *flags;
	/* The author of the COPY that made this copy. It is set only while the copy has not
	 * replaced another one. */
	const struct author *copied_by;
	/* The copy that replaces this one, if deleting this one completed a move that a client made
	 * with COPY. */
	struct copy *replaced_by;
	struct family *family;
	struct copy *next_in_family;
	/* The copy's state when it was deleted. */
	uint16_t system_flags;
	struct keyword_names keywords;
};

struct history {
	struct mail_store *store;
	struct account_id account;
	const struct undo_request *request;
	struct arena arena;
	uint64_t modseq;           /* the log has been replayed up to here */
	uint64_t known_from;       /* the log has no gap from this MODSEQ on */
	uint64_t unrecorded;       /* changes in the period that lack what undo needs */
	struct hash_map live;      /* mailbox id -> struct slice: its path at the start */
	struct hash_map mailboxes; /* mailbox id -> struct mailbox_history */
	struct hash_map dead;      /* path -> the folder that was last deleted there */
	struct hash_map places;    /* mailbox id and UID -> struct copy */
	struct hash_map families;  /* message id or origin -> struct family */
	struct folder **folders;
	struct copy **copies;
	size_t folder_count, copy_count;
};

/* ---- replay.c ---- */

/* The caller must call history_done(), even after an error. */
MUST_CHECK struct error *history_load(struct op *op, struct mail_store *store,
	struct account_id account, const struct undo_request *request, struct history *history);
void history_done(struct history *history);

/* Replays the commits since the last replay, made by this undo or by others. */
MUST_CHECK struct error *history_catch_up(struct op *op, struct history *history);

/* Returns NULL if the history has no change of this folder. */
struct folder *history_find_folder(const struct history *history, struct mailbox_id id);

static inline bool is_selected(const struct history *history, const struct author *author)
{
	return author->is_selected && author->modseq >= history->known_from;
}

/* ---- undo.c ---- */

struct undoing {
	struct history history;
	struct undo_report *report;
	bool is_preview;
};

void undo_add_line(struct undoing *u, enum undo_line_kind kind, const char *format, ...)
	PRINTF_LIKE(3, 4);

/* Counts and lists a change that is not undone because of a later change. */
void undo_add_kept(struct op *op, struct undoing *u, const char *what, const struct author *later);

/* Calls the request's `pace` callback. Then, except in a preview, it replays the commits that are
 * new. */
MUST_CHECK struct error *undo_go_on(struct op *op, struct undoing *u, size_t rows);

/* ---- folders.c ---- */

/* Returns the path that the folder should have after the undo, or an empty one if it stays
 * deleted. */
struct slice undo_wanted_path(const struct history *history, const struct folder *folder);

MUST_CHECK struct error *undo_folders(struct op *op, struct undoing *u);

/* ---- rights.c ---- */

/* Rights are revoked before any mail is restored, and granted afterwards. */
MUST_CHECK struct error *undo_revoke_rights(struct op *op, struct undoing *u);
const char *undo_grant_code(struct op *op, const struct undoing *u);
MUST_CHECK struct error *undo_grant_rights(struct op *op, struct undoing *u, bool is_confirmed);

/* ---- messages.c ---- */

MUST_CHECK struct error *undo_messages(struct op *op, struct undoing *u);
