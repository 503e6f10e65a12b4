#pragma once

/* Verifies derived rows against the log and the message rows, and repairs them. */

#include "mail/store/store.h"

/* Compares everything that is derived with its truth, account by account, and puts right what
 * differs. Online. Drift found where none can be is a bug: it is counted and logged. */
struct account_repair_report {
	struct repair_report rows;
	uint64_t mailboxes;
	uint64_t maps_fixed;
	uint64_t counts_wrong; /* of a mailbox or the account: reported, never guessed at */
	uint64_t busy;         /* mailboxes that changed each time they were looked at */
	uint64_t log_holes;    /* rows of the account's log are missing: not to be made up */
	uint64_t log_damaged;  /* rows of the log are there and cannot be read */
	uint64_t rows_lost;    /* a message is known to be there, and nothing tells the rest */
	uint64_t content_lost; /* a message whose content is missing; checked when asked for */
};
MUST_CHECK struct error *mail_store_repair(struct op *op, struct mail_store *store,
	struct account_id account, bool with_content, struct account_repair_report *ret_report);

enum repair_part {
	REPAIR_ROWS = 1,       /* message rows and places, against the log */
	REPAIR_MAPS = 2,       /* mailbox_map, against the rows */
	REPAIR_COUNTS = 4,     /* counts of mailboxes, against the rows */
	REPAIR_CONTENT = 8,    /* is the content of every message there? */
	REPAIR_LOCATIONS = 16, /* with REPAIR_ROWS: messages older than the log have their places */
	REPAIR_STRAYS = 32,    /* and no others: a read for each */
};

struct repair_scope {
	unsigned parts; /* enum repair_part */
	/* Called for every page of rows read, with their number; may wait. False: stop, with
	 * ERR_CANCELLED, what was put right until then stays so. NULL: as fast as it goes. */
	bool (*pace)(void *context, size_t rows);
	void *pace_context;
	bool leaves_pending; /* changes that are not applied yet are skipped */
	bool keeps_old;      /* summaries of an older format */
};

/* As mail_store_repair, of some parts; adds to the report, to which an error has added what was
 * done before it. */
MUST_CHECK struct error *mail_store_repair_parts(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *scope,
	struct account_repair_report *inout_report);

/* Makes the summaries that are missing or of an older format, out of the content. Adds to the
 * report. Of the scope only the pace. */
struct fill_report {
	uint64_t mailboxes;
	uint64_t checked;
	uint64_t missing;    /* or damaged */
	uint64_t old;        /* made by an earlier format */
	uint64_t unreadable; /* the content cannot be read either */
	uint64_t fixed;
};
MUST_CHECK struct error *mail_store_fill_summaries(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *scope,
	struct fill_report *inout_report);

/* The scrub of one account: repairs rows, maps, message locations and missing summaries. It commits
 * nothing to a sound account. Only the pace of `pace` is used. Adds to the reports. */
MUST_CHECK struct error *mail_store_scrub(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *pace,
	struct account_repair_report *inout_repaired, struct fill_report *inout_filled);

/* Remembers that the account needs a full repair. The set is bounded and not durable; the periodic
 * scrub covers what it forgets. Does nothing while content.watch_rate is 0. */
void mail_repair_note_damage(struct mail_store *store, struct account_id account);

/* Removes one account from that set. False: the set is empty. */
bool mail_repair_take_damaged(struct mail_store *store, struct account_id *ret_account);

/* Lets reads and commits repair the damage that they find. Call it once, before the first
 * operation. */
void mail_repair_attach(struct mail_store *store);
