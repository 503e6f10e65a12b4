#pragma once

/* What the files of events/consumer share. */

#include <stdatomic.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/periodic.h"
#include "base/sync.h"
#include "events/consumer/consumer.h"
#include "storage/commit/sweep.h"
#include "storage/follow/backlog.h"
#include "mail/store/follow.h"

struct consumer_config {
	uint64_t tries;          /* attempts per event */
	uint64_t retry_first_ms; /* the first retry delay, which then doubles */
	uint64_t retry_most_ms;
	uint64_t sweep_interval_ms;
};

extern struct consumer_config consumer_config;

#define REASON_MAX 500 /* bytes stored of a failure's reason */

/* ---- The state of one consumer ---- */

struct follower {
	struct consumers *consumers;
	struct consumer consumer;
	struct slice name;
	/* The cursor of accounts that have none stored: the time when the consumer was first
	 * configured. */
	uint64_t start_modseq;
	/* When the consumer was added to this process. It becomes the start MODSEQ of a new
	 * consumer, because the node may commit before consumers_prepare() has run. */
	uint64_t added_us;
	struct backlog backlog;
	pthread_t *threads;
	unsigned thread_count;
	_Atomic uint64_t done, failures, dead, gaps, letters;
};

struct consumers {
	struct mail_store *store;
	struct engine *engine;
	struct follower followers[CONSUMERS_MAX];
	size_t follower_count;
	struct bus *bus;          /* NULL: none */
	_Atomic bool is_prepared; /* every consumer's start MODSEQ is known */
	struct periodic sweeper;
	bool has_workers; /* only the sweeper uses this and the next two */
	uint64_t count_due_ns, rests_until_ns;
	uint64_t told_ns;       /* sweeper only: when a failure was last logged */
	atomic_bool must_sweep; /* notifications may have been lost */
	_Atomic uint64_t letters;

	struct search *search;    /* NULL: no search index */
	struct buf settled_up_to; /* where left_out_settle() resumes; empty: at the start */
};

/* Returns NULL if there is no such consumer. */
struct follower *find_follower(struct consumers *consumers, struct slice name);

/* Loads each consumer's start MODSEQ, and stores that of new consumers. Does nothing
 * after its first success. */
MUST_CHECK struct error *consumers_prepare(struct op *op, struct consumers *consumers);

/* Requests a sweep, because notifications may have been lost. */
void consumers_request_sweep(struct consumers *consumers);

/* ---- cursor.c ---- */

struct position {
	uint64_t modseq;           /* the cursor */
	bool is_stored;            /* false: `modseq` is the start MODSEQ */
	uint64_t version;          /* the version of the cursor's row */
	bool has_retry;            /* the event after the cursor has failed */
	struct cursor_retry retry; /* its texts are in the arena */
	bool has_retry_row;
	uint64_t retry_version; /* of the current or deleted retry row */
};

MUST_CHECK struct error *position_read(struct op *op, const struct follower *follower,
	struct account_id account, struct position *ret_position);

/* Reads the cursors of all consumers in one scan. */
MUST_CHECK struct error *positions_read(struct op *op, struct consumers *consumers,
	struct account_id account, uint64_t *ret_modseqs);

/* Writes the cursor, and deletes the retry row. It does not overwrite a higher stored cursor,
 * unless `is_reset`. */
MUST_CHECK struct error *position_move(struct op *op, const struct follower *follower,
	struct account_id account, uint64_t modseq, bool is_reset, struct position *inout_position);

/* Durably records that the event after the cursor has failed. */
MUST_CHECK struct error *position_retry(struct op *op, const struct follower *follower,
	struct account_id account, const struct cursor_retry *retry,
	struct position *inout_position);

/* ---- turn.c ---- */

MUST_CHECK struct error *turn_run(
	struct op *op, struct follower *follower, struct account_id account, struct turn *ret_turn);

/* Passes an event to the consumer. Returns an error only for an outage; other errors become
 * DELIVERY_FAILED. */
MUST_CHECK struct error *event_take(struct op *op, struct follower *follower,
	const struct consumer_event *event, struct consumer_outcome *ret_outcome);

/* Returns the exponential backoff after this many failed attempts, shortened by up to half at
 * random. */
uint64_t retry_pause_ms(uint32_t failed_attempts);

/* ---- letters.c ---- */

/* Stores a letter durably. Storing the same event again overwrites its letter. */
MUST_CHECK struct error *letter_put(
	struct op *op, struct consumers *consumers, const struct letter *letter);

/* Reads the letter with this key, or returns ERR_NOT_FOUND. */
MUST_CHECK struct error *letter_read(struct op *op, struct consumers *consumers,
	const struct letter *key, struct letter *ret_letter);

/* Adds `attempts` to a letter's count, and records the latest reason. */
MUST_CHECK struct error *letter_keep(struct op *op, struct consumers *consumers,
	const struct letter *letter, unsigned attempts, const char *reason);

/* Counts all letters, in total and per consumer. */
MUST_CHECK struct error *letters_count(struct op *op, struct consumers *consumers);

/* ---- left_out.c: dead letters of the search index ---- */

/* Retries indexing. Returns ERR_NOT_FOUND if this node has no index. */
MUST_CHECK struct error *left_out_take(struct op *op, struct consumers *consumers,
	const struct letter *letter, struct consumer_outcome *ret_outcome);

/* Deletes letters whose message has since been indexed or expunged. Works for about a second, and
 * resumes where the last call stopped. */
MUST_CHECK struct error *left_out_settle(struct op *op, struct consumers *consumers);
