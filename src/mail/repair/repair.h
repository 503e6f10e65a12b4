#pragma once

/* Verifies derived rows against the log and the message rows, and repairs them. */

#include "mail/store/store.h"

/* A repair compares an account's derived data with its source, and corrects the differences, while
 * the account is in use. A difference that should be impossible indicates a bug, and is counted and
 * logged. */
struct account_repair_report {
	struct repair_report rows;
	uint64_t mailboxes;
	uint64_t maps_fixed;
	uint64_t counts_wrong; /* wrong counters, which are reported but not changed */
	uint64_t busy;         /* mailboxes that changed during every attempt */
	uint64_t log_holes;    /* gaps in the log, which cannot be repaired */
	uint64_t log_damaged;  /* log rows that exist but cannot be read */
	uint64_t rows_lost;    /* messages that exist but whose row cannot be rebuilt */
	uint64_t content_lost; /* missing or damaged content; only with REPAIR_CONTENT */
	uint64_t set_aside;    /* messages not read, because the server has crashed on them */
	uint64_t deleted_read; /* messages of the vault whose content was checked */
};

enum repair_part {
	REPAIR_ROWS = 1,       /* message rows and locations, against the log */
	REPAIR_MAPS = 2,       /* mailbox_map, against the rows */
	REPAIR_COUNTS = 4,     /* mailbox counters, against the rows */
	REPAIR_CONTENT = 8,    /* read and verify the content of every message */
	REPAIR_LOCATIONS = 16, /* with REPAIR_ROWS: restore locations older than the log */
	REPAIR_STRAYS = 32,    /* also remove stray locations, at one read per message */
};

struct repair_scope {
	unsigned parts; /* enum repair_part */
	/* Called with the size of every page of rows that is read. It may sleep. If it returns
	 * false, the repair stops with ERR_CANCELLED, and keeps what it has repaired. NULL: no
	 * limit. */
	bool (*pace)(void *context, size_t rows);
	void *pace_context;
	bool leaves_pending; /* changes that are not applied yet are skipped */
	bool keeps_old;      /* do not rebuild summaries of an older format */
};

/* Verifies and repairs the parts of an account that `scope` names. Adds to the report, also when it
 * fails part of the way. */
MUST_CHECK struct error *mail_store_repair_parts(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *scope,
	struct account_repair_report *inout_report);

/* Rebuilds missing and outdated summaries from the content, and adds to the report. `scope->parts`
 * is ignored. */
struct fill_report {
	uint64_t mailboxes;
	uint64_t checked;
	uint64_t missing;    /* summaries that were missing or damaged */
	uint64_t old;        /* summaries in an older format */
	uint64_t unreadable; /* messages whose content cannot be read either */
	uint64_t fixed;
};
MUST_CHECK struct error *mail_store_fill_summaries(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *scope,
	struct fill_report *inout_report);

/* The scrub of one account: repairs rows, maps, message locations and missing summaries. It commits
 * nothing to a sound account. Of `pace`, only the pacing callback is used. Adds to the reports. */
MUST_CHECK struct error *mail_store_scrub(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *pace,
	struct account_repair_report *inout_repaired, struct fill_report *inout_filled);

/* The cheap part of a scrub: verifies each mailbox's map against its counters, and reads no message
 * row. Only if they differ, it repairs as mail_store_scrub() does, and reports wrong counters. */
MUST_CHECK struct error *mail_store_scrub_maps(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *pace,
	struct account_repair_report *inout_repaired, struct fill_report *inout_filled);

/* Remembers that the account needs a full repair. The set is bounded and not durable; the periodic
 * scrub covers what it forgets. Does nothing while content.watch_rate is 0. */
void mail_repair_note_damage(struct mail_store *store, struct account_id account);

/* Removes one account from the set of damaged accounts. Returns false if the set is empty. */
bool mail_repair_take_damaged(struct mail_store *store, struct account_id *ret_account);

/* Lets reads and commits repair the damage that they find. Call it once, before the first
 * operation. */
void mail_repair_attach(struct mail_store *store);
