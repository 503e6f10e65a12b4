#pragma once

/* Visits the mail of one account, in its folders and in its vault, and compares both with a
 * search's terms by the same code. It does not use the search index, which may lag. */

#include "base/clock.h"
#include "jobs/recall/records.h"

/* The margin for comparing a MODSEQ with a time. A MODSEQ comes from the clock of another node,
 * which may be slow. */
#define SCAN_CLOCK_MARGIN_US (300 * US_PER_S)

struct scanned {
	struct message_id id;
	struct slice path;
	uint16_t flags;
	uint64_t received_us, size;
	uint64_t placed_us; /* when the message entered its folder or the vault */
	/* One of these two is set. */
	const struct message *live;
	const struct vault_message *deleted;
	/* These are read on demand. */
	struct slice envelope, content;
};

struct scan {
	struct mail_store *store;
	struct account_id account;
	uint64_t changed_since_us; /* mail that has not changed since then may be skipped */
	bool includes_vault;
	/* Is called for each message. Its allocations in the operation's arena are freed when it
	 * returns. A message that is in several folders, or is moved meanwhile, is visited several
	 * times. */
	struct error *(*visit)(struct op *op, struct scan *scan, struct scanned *message);
	void *context;
	/* Limits the scan's rate, and may sleep. If it returns false, the scan stops with
	 * ERR_CANCELLED. May be NULL. */
	bool (*pace)(void *context, size_t rows);
	void *pace_context;
	uint64_t unreadable; /* result: the messages whose visit failed because they are damaged */
};

MUST_CHECK struct error *scan_account(struct op *op, struct scan *scan);

/* A `visit` callback may call the functions below. */

MUST_CHECK struct error *scanned_matches(struct op *op, const struct scan *scan,
	struct scanned *message, const struct search_record *search, bool *ret_matches);
/* The SHA-256 of the content. */
MUST_CHECK struct error *scanned_digest(
	struct op *op, const struct scan *scan, struct scanned *message, struct slice *ret_digest);
/* Returns the message as a hit, whose texts are in `arena`. */
struct search_hit scanned_hit(struct arena *arena, const struct scan *scan,
	const struct scanned *message, struct slice digest);
