#pragma once

/* Inside consumer/ only. */

#include <stdatomic.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/periodic.h"
#include "base/sync.h"
#include "events/consumer/consumer.h"
#include "storage/follow/backlog.h"
#include "mail/store/follow.h"

struct consumer_config {
	uint64_t tries;          /* of one event, before it is given up on */
	uint64_t retry_first_ms; /* after the first of them; twice as long after each further one */
	uint64_t retry_most_ms;
	uint64_t sweep_interval_ms;
};

extern struct consumer_config consumer_config;

#define REASON_MAX 500 /* bytes of why an event failed, as it is kept */

/* ---- One consumer at work ---- */

struct lane {
	struct consumers *consumers;
	struct consumer consumer;
	struct slice name;
	/* Accounts without a cursor begin here: by the clock, when the consumer was first there. */
	uint64_t born;
	struct backlog backlog;
	pthread_t *threads;
	_Atomic uint64_t done, failures, dead, gaps, letters;
};

struct consumers {
	struct mail_store *store;
	struct engine *engine;
	struct lane lanes[CONSUMERS_MAX];
	size_t lane_count;
	struct bus *bus;          /* NULL: none */
	_Atomic bool is_prepared; /* each lane knows when it was born */
	struct periodic sweeper;
	bool has_workers; /* this and the times are the sweeper's own */
	uint64_t sweep_due_ns, count_due_ns, rests_until_ns;
	uint64_t told_ns;       /* its own: when the log last had that something fails */
	atomic_bool must_sweep; /* accounts may have been forgotten */
	_Atomic uint64_t letters;

	struct search *search;    /* NULL: none whose letters are kept */
	struct buf settled_up_to; /* the letter that was looked at last; empty: begin anew */
};

/* NULL: there is no such consumer. */
struct lane *find_lane(struct consumers *consumers, struct slice name);

/* Finds out when each consumer was first there, and writes it for those that are new; once. */
MUST_CHECK struct error *consumers_prepare(struct op *op, struct consumers *consumers);

/* The thread that sweeps looks for accounts that were forgotten. */
void consumers_forget(struct consumers *consumers);

/* ---- cursor.c ---- */

struct position {
	uint64_t modseq;           /* the cursor */
	bool is_stored;            /* else it is the consumer's birth */
	uint64_t version;          /* of its row */
	bool has_retry;            /* the event behind the cursor has failed */
	struct cursor_retry retry; /* its texts are in the arena */
	bool has_retry_row;
	uint64_t retry_version; /* of the row that there is, or was */
};

MUST_CHECK struct error *position_read(struct op *op, const struct lane *lane,
	struct account_id account, struct position *ret_position);

/* The cursors of all consumers, by one read. */
MUST_CHECK struct error *positions_read(struct op *op, struct consumers *consumers,
	struct account_id account, uint64_t *ret_modseqs);

/* Moves the cursor, never back unless `is_reset`, and lets go of what was kept of a failure. */
MUST_CHECK struct error *position_move(struct op *op, const struct lane *lane,
	struct account_id account, uint64_t modseq, bool is_reset, struct position *inout_position);

/* Durable when it returns. */
MUST_CHECK struct error *position_retry(struct op *op, const struct lane *lane,
	struct account_id account, const struct cursor_retry *retry,
	struct position *inout_position);

/* ---- turn.c ---- */

MUST_CHECK struct error *turn_run(
	struct op *op, struct lane *lane, struct account_id account, struct turn *ret_turn);

/* Runs the event; errors that are its own are its failure. */
MUST_CHECK struct error *event_take(struct op *op, struct lane *lane,
	const struct consumer_event *event, struct consumer_outcome *ret_outcome);

/* Before the n-th try (2: the second), in milliseconds: a random half of it is jitter. */
uint64_t retry_pause_ms(uint32_t failed_attempts);

/* ---- letters.c ---- */

/* Durable when it returns. The same event again is the same letter. */
MUST_CHECK struct error *letter_put(
	struct op *op, struct consumers *consumers, const struct letter *letter);

/* The letter of this key if there is one; else ERR_NOT_FOUND. */
MUST_CHECK struct error *letter_read(struct op *op, struct consumers *consumers,
	const struct letter *key, struct letter *ret_letter);

/* It has failed so many times more. */
MUST_CHECK struct error *letter_keep(struct op *op, struct consumers *consumers,
	const struct letter *letter, unsigned attempts, const char *reason);

/* Counts them all, by consumer. */
MUST_CHECK struct error *letters_count(struct op *op, struct consumers *consumers);

/* ---- left_out.c: letters of what the search index has not ---- */

/* Tries to index it. ERR_NOT_FOUND: there is no index here. */
MUST_CHECK struct error *left_out_take(struct op *op, struct consumers *consumers,
	const struct letter *letter, struct consumer_outcome *ret_outcome);

/* Lets go of letters whose message is indexed meanwhile, or has gone: as many as can be looked at
 * in a moment, from where the last call left off. */
MUST_CHECK struct error *left_out_settle(struct op *op, struct consumers *consumers);
