#pragma once

/* Undoes changes of an account with new commits. It works out from the log what is still to do, so
 * it can be repeated and needs no cursor. docs/design/undo.md has the rules. */

#include "mail/store/store.h"

/* The maximum number of report lines of each enum undo_line_kind, except LINE_GRANT. */
#define UNDO_LINES_MAX 100

struct undo_request {
	uint64_t since_us;
	uint64_t until_us;   /* a MODSEQ of the account; later changes are not undone */
	struct slice by;     /* only changes by this actor: see actor_matches() */
	struct slice folder; /* only changes of this folder and those below it; empty: all */
	struct slice viewer; /* who reads the report: see actor_as_seen_by() */
	/* The `grant_code` from a preview's report. The undo grants no access rights unless this
	 * code matches. */
	struct slice grant_code;
	/* Paces the undo, and may sleep. If it returns false, the undo stops with ERR_CANCELLED.
	 * May be NULL. */
	bool (*pace)(void *context, size_t rows);
	void *pace_context;
};

enum undo_count {
	UNDO_RESTORED, /* restored messages */
	UNDO_MOVED,
	UNDO_FLAGS,   /* messages whose flags are set back */
	UNDO_FOLDERS, /* folders that are restored or renamed */
	UNDO_RIGHTS,  /* ACL entries that are set back */
	UNDO_KEPT,    /* changes that stay because of a later change */
	UNDO_LOST,    /* changes that cannot be undone */
	UNDO_WITHHELD,
	UNDO_COUNT_END,
};

/* Both lists end with NULL. */
extern const char *const undo_count_names[], *const undo_line_names[];

enum undo_line_kind { LINE_CHANGE, LINE_GRANT, LINE_KEPT, LINE_LOST, LINE_KIND_END };

struct undo_line {
	enum undo_line_kind kind;
	const char *text;
};

/* The caller sets `arena` and `counts`, which has UNDO_COUNT_END elements that the undo adds to. */
struct undo_report {
	struct arena *arena;
	uint64_t *counts;
	struct undo_line *lines;
	size_t line_count;
	size_t lines_of[LINE_KIND_END]; /* line counts by kind, including the lines left out */
	const char *grant_code;         /* NULL if the undo grants no access rights */
};

/* Reports what account_undo would do. It lists every grant. */
MUST_CHECK struct error *account_undo_preview(struct op *op, struct mail_store *store,
	struct account_id account, const struct undo_request *request, struct undo_report *report);

/* Performs the undo. Its commits record op->actor's name as the requester. ERR_LIMIT: the quota is
 * full. */
MUST_CHECK struct error *account_undo(struct op *op, struct mail_store *store,
	struct account_id account, const struct undo_request *request, struct undo_report *report);
