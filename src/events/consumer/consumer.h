#pragma once

/* Consumers of the accounts' logs that must not miss an event. A consumer has a name, a callback,
 * and a stored cursor per account: the MODSEQ up to which all events have been processed. It gets
 * the later events in order, at least once each. A failed event is retried, and blocks only that
 * account for that consumer. An event that keeps failing becomes a dead letter. Any thread may
 * call. */

#include "base/setting.h"
#include "storage/bus/bus.h"
#include "mail/store/mailbox.h"
#include "search/indexer/search.h"
#include "storage/schema/consumer.h"

struct consumers;

extern const struct setting consumer_settings[];

/* One commit. The account, MODSEQ and operation ID identify it, so a receiver can detect
 * duplicates. */
struct consumer_event {
	struct account_id account;
	struct slice address; /* the account's address; in a dead letter, as of the failure */
	uint64_t modseq;
	struct uuid operation_id;
	struct slice entry; /* the log entry, as in mail/model/log_entry.h */
};

enum delivery {
	DELIVERY_DONE,    /* the event is processed, and its effect is durable */
	DELIVERY_NOTHING, /* irrelevant to this consumer */
	DELIVERY_FAILED,  /* retry later */
	DELIVERY_REFUSED, /* becomes a dead letter at once */
};

struct consumer_outcome {
	enum delivery delivery;
	const char *reason; /* why it failed or was refused; in the operation's arena */
	/* Minimum delay, capped by consumer.retry_most; 0: the usual backoff. */
	uint64_t retry_after_ms;
};

#define CONSUMER_NAME_MAX 64

struct consumer {
	const char *name;  /* "usage", "webhook-crm": [a-z0-9-]; stored, so it must not change */
	uint64_t delay_ms; /* delays a turn, so that it serves several commits */
	unsigned workers;  /* the number of threads */
	/* Processes one event. An outage (error_is_outage()) does not count as an attempt, and is
	 * retried without limit. Any other error counts as a failure of the event. */
	struct error *(*take)(struct op *op, void *context, const struct consumer_event *event,
		struct consumer_outcome *ret_outcome);
	/* Optional, for a consumer that follows the account's size and not its log. Such a consumer
	 * has no cursor: the sweep calls this function to learn whether the consumer's stored row
	 * is up to date. Its events have only an account, and a flag change causes none. */
	struct error *(*is_current)(
		struct op *op, void *context, struct account_id account, bool *ret_is_current);
	void (*stop)(void *context); /* interrupts calls in progress; may be NULL */
	void (*free)(void *context); /* may be NULL */
	void *context;
};

#define CONSUMERS_MAX 32

/* Borrows the store, and makes it keep an account's dirty markers while any consumer lags
 * behind. */
struct consumers *consumers_new(struct mail_store *store);

/* Copies the consumer, and takes ownership of its context. Call it before the functions below. */
void consumers_add(struct consumers *consumers, const struct consumer *consumer);

/* Messages that the search index rejects become dead letters of this consumer name. Call
 * consumers_keep_for_search() before starting either side. `search` may be NULL. */
#define SEARCH_CONSUMER "search"
void consumers_keep_for_search(struct consumers *consumers, struct search *search);

/* Joins the work group `consumers` of a bus that has not started. */
void consumers_join(struct consumers *consumers, struct bus *bus);

void consumers_start(struct consumers *consumers);

/* Call this after the bus, the store's sweeper and the search have stopped. Accepts NULL. */
void consumers_free(struct consumers *consumers);

/* Queues the account for the commit at `modseq`, without blocking. */
void consumers_committed(struct consumers *consumers, struct account_id account, uint64_t modseq);

/* Queues every account with a dirty marker whose cursor lags, as is needed at the start and after
 * a known loss of notifications. Exported for tests. */
MUST_CHECK struct error *consumers_sweep(struct op *op, struct consumers *consumers);

/* ---- For the administrator ---- */

struct consumer_status {
	const char *name;
	uint64_t waiting;   /* accounts queued on this node */
	uint64_t retrying;  /* queued accounts whose next event has failed */
	uint64_t oldest_ms; /* age of the oldest queued account */
	uint64_t done; /* events processed; this and the next three count since the node started */
	uint64_t failures; /* failed attempts */
	uint64_t dead;     /* events that became dead letters */
	uint64_t gaps;     /* accounts whose log did not reach back to the cursor */
	uint64_t letters;  /* dead letters at the last count */
};

/* Returns the status of each consumer, in the arena. */
void consumers_status(struct op *op, struct consumers *consumers,
	struct consumer_status **ret_status, size_t *ret_count);

/* Returns the number of dead letters at the last count, including those of consumers that are not
 * configured here. */
uint64_t consumers_letters(const struct consumers *consumers);

/* Does any consumer, such as a webhook, store its position in the account logs? Two nodes that run
 * such a consumer at once send its events twice.
 */
bool consumers_have_cursors(const struct consumers *consumers);

/* ---- Dead letters ---- */

struct letter {
	struct slice consumer;
	struct account_id account;
	enum dead_letter_kind kind;
	uint64_t modseq;           /* for a message: its save time */
	struct mailbox_id mailbox; /* for a message; nil: all of the account's unindexed changes */
	uint32_t uid;
	uint64_t version; /* of the row */
	struct dead_letter row;
};

/* An empty member matches everything. */
struct letter_filter {
	struct slice consumer;
	struct slice domain;
	struct slice address;
};

/* Returns a letter's name in the arena, such as "webhook-crm:01a2…:1764273600000000". A message's
 * name also has its mailbox and UID. */
struct slice letter_name(struct arena *arena, const struct letter *letter);

/* Lists at most `limit` letters after the one named `after` (empty: from the start), oldest day
 * first. Sets *ret_more if others follow. Returns ERR_INVALID if `after` is malformed. */
MUST_CHECK struct error *letters_list(struct op *op, struct consumers *consumers,
	const struct letter_filter *filter, struct slice after, size_t limit,
	struct letter **ret_letters, size_t *ret_count, bool *ret_more);

/* Returns ERR_NOT_FOUND if the name is malformed or there is no such letter. */
MUST_CHECK struct error *letter_get(
	struct op *op, struct consumers *consumers, struct slice name, struct letter *ret_letter);

/* Retries the event with its consumer, or the message with the index. On success the letter is
 * deleted, and otherwise its attempt count grows. Returns ERR_NOT_FOUND if this node has no such
 * consumer. */
MUST_CHECK struct error *letter_redeliver(struct op *op, struct consumers *consumers,
	const struct letter *letter, struct consumer_outcome *ret_outcome);

MUST_CHECK struct error *letter_delete(
	struct op *op, struct consumers *consumers, const struct letter *letter);
