#pragma once

/* Moves users from the old server (directory/moving/old_server.h), one at a time. Every action can
 * be repeated after any failure. Calls block for as long as the mail takes to copy. */

#include "users/directory/moving/residence.h"
#include "jobs/migrate/imap/import.h"

/* The numbers of these actions are stored in tasks, so they must not change. */
enum move_action {
	MOVE_MARK = 1,   /* the user lives on the old server; an unknown one is created */
	MOVE_UNMARK = 2, /* the user lives here, with whatever has been copied */
	MOVE_RUN = 3,    /* copies, and switches if nothing differs */
	MOVE_ACCEPT = 4, /* like MOVE_RUN, but tolerates the differences that the last run listed */
	MOVE_FOLLOW = 5, /* fetches what has reached the old server since the switch */
	MOVE_FINISH = 6, /* like MOVE_FOLLOW, for the last time */
	/* The actions below require feature level 3. */
	MOVE_DRY_RUN = 7, /* reads everything, and stores only the differences */
	MOVE_COPY = 8,    /* copies, and does not switch */
};

/* A task's input. */
struct move_order {
	enum move_action action;
	bool forces; /* unmarking and finishing give up what is on the old server */
	/* Mail is relayed by SMTP, so the old server's MTA may still forward it. */
	bool relays_by_smtp;
	struct slice excluded; /* patterns of folders, each with its LF */
};

struct slice move_order_encode(struct arena *arena, const struct move_order *order);

/* An empty input means MOVE_FOLLOW. The result borrows from `input`. */
struct move_order move_order_decode(struct slice input);

struct move_request {
	struct import_config config; /* without the account */
	struct slice address;
	struct move_order order;
	size_t room;       /* bytes of the report that will be shown */
	bool is_of_domain; /* a user to whom the action does not apply is skipped */
			   /* move_user() sets the members below. */
	bool is_skipped;
	bool has_stopped_at_differences; /* the error only says that the copy differs */
};

/* Applies the action to one user. It counts IMPORT_ADDED and IMPORT_BYTES, and reports the
 * differences that have stopped the move. */
MUST_CHECK struct error *move_user(
	struct op *op, struct move_request *request, struct import_report *report);

/* How the last move of an account went. It is stored as a document of the account. */
struct move_record {
	bool is_running;
	uint64_t total;           /* messages on the old server */
	uint64_t switched_us;     /* set just before the switch */
	uint64_t locked_out_ms;   /* the time from the hold to the switch */
	struct slice error;       /* of the last run */
	struct slice differences; /* lines, each with its LF */
	struct slice positions;   /* how far each folder has been fetched; see follow.c */
	struct slice excluded;    /* as in the order */
	struct slice notes;       /* lines of information that are not differences */
	bool was_cut_short;       /* the command had no room to show all differences */
	struct blob_id version;   /* nil: there has been no move */
};

MUST_CHECK struct error *move_record_read(struct op *op, struct mail_store *store,
	struct account_id account, struct move_record *ret_record);
