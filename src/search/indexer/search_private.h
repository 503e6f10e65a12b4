#pragma once

/* Inside search/ only. */

#include "base/hash_map.h"
#include "base/periodic.h"
#include "base/sync.h"
#include "storage/commit/sweep.h"
#include "storage/follow/backlog.h"
#include "format/attachments.h"
#include "search/indexer/search.h"
#include "search/indexer/tika.h"

#define SEARCH_THREADS_MAX 64

struct search_config {
	uint64_t threads;           /* indexer threads, for a shared index */
	uint64_t rate;              /* messages indexed per second; 0: unlimited */
	uint64_t watch_rate;        /* messages per second that the scrub verifies; 0: none */
	uint64_t sweep_interval_ms; /* between sweeps for lost notifications */
	/* The new messages that a mailbox collects before they are indexed. */
	uint64_t batch;
	uint64_t small_bytes; /* an account with less mail gets no index automatically */
	uint64_t text_bytes;  /* limit per message */

	const char *tika; /* Tika's URL; empty: none */
	uint64_t tika_timeout_ms;
	uint64_t tika_text_bytes; /* limit per attachment */
	uint64_t tika_tries;      /* limit per message */
	struct attachment_rules attached;
	int attached_in; /* enum attached_in */
};

/* Which SEARCH keys match attachments. */
enum attached_in { ATTACHED_IN_FUZZY, ATTACHED_IN_TEXT };

extern struct search_config search_config;

/* Marks of an account in the indexer's backlog. */
enum {
	MARK_REBUILT = 1 << 0, /* its index is being rebuilt */
	MARK_DOUBTED = 1 << 1, /* a search found missing or altered entries */
	MARK_SWEPT = 1 << 2,   /* it was queued because of a dirty marker */
};

struct search {
	struct mail_store *store;
	struct index *index;
	struct backlog queue;
	struct bus *bus;     /* NULL: none */
	bool follows_others; /* the index is this node's, and other nodes change the accounts */
	bool is_started;
	pthread_t threads[SEARCH_THREADS_MAX];
	size_t thread_count;
	struct mutex pacing;          /* guards adding_words and pace_ns */
	struct hash_map adding_words; /* accounts to which a search is adding the word table */
	uint64_t pace_ns;             /* when the next message may be read */
	_Atomic unsigned failures;    /* consecutive failed turns */
	struct search_keeper keeper;

	/* The next four members belong to the indexer thread that backlog_take() has told to read
	 * the dirty markers. */
	/* Where to resume if the queue filled up while dirty accounts were being queued: the last
	 * account that fitted, and the `forgotten` count that backlog_take() will report if nothing
	 * else is dropped. */
	struct account_id noted;
	uint64_t noted_forgotten;
	/* The start times of the running scan for missed changes, and of the last complete one. */
	uint64_t scanning_us, scanned_us;

	struct tika *tika;   /* NULL: attachments are not indexed */
	struct backlog owed; /* accounts that may have pending attachments */
	pthread_t owed_thread;
	atomic_bool is_stopping;
	unsigned times_away; /* consecutive waits for Tika; attachment thread only */

	struct periodic rescan; /* runs only if `follows_others` is set */
	uint64_t rescan_ns;     /* when the next rescan is due */
};

/* The maximum number of index entries that one request lists. */
#define LISTED_AT_ONCE 5000

/* ---- due.c: when an account needs a turn ---- */

/* Does search.batch apply? */
bool due_is_batched(const struct search *search);

/* Sets *ret_may_wait if the commits that the account was queued for can be left to a later batch.
 */
MUST_CHECK struct error *due_check_batch(
	struct op *op, struct search *search, struct account_id account, bool *ret_may_wait);

/* Registers the index as a follower of the store's logs. */
void due_follow_store(struct search *search);

/* The callback through which the store's sweep asks the index what to do with a dirty marker. */
enum marker_action due_visit(struct op *op, void *context, const struct sweep_visit *visit);

/* Queues the accounts whose notifications may have been lost. If the queue fills up, a later call
 * continues from there. */
MUST_CHECK struct error *due_find_missed(struct op *op, struct search *search, uint64_t forgotten);

/* Starts periodic scans for missed changes, for a node's own index in a cluster. */
void due_start_rescans(struct search *search);

/* The indexer's threads yield to those that serve clients (nice(1)). */
#define SEARCH_NICENESS 10

/* Adds words to the account's index if it lacks them. That happens at once if the index is local
 * and the account has little mail, and otherwise in the background. */
MUST_CHECK struct error *search_add_words(
	struct op *op, struct search *search, struct account_id account);

/* ---- left_out.c: what cannot be indexed ---- */

/* Records a subject that cannot be indexed. Does nothing if `keeper` or its function is NULL. */
MUST_CHECK struct error *report_left_out(struct op *op, const struct search_keeper *keeper,
	const struct search_subject *subject, unsigned attempts, const char *reason);

/* Messages to add to an index, which may permanently reject some of them. */
struct adding {
	struct index *index;
	struct account_id account;
	const struct search_keeper *keeper;
	struct index_add *adds;
	size_t count;
	const bool *is_old; /* per message: already reported as left out; may be NULL */
};

/* Like index_apply(), for the batch plus these additions. A rejected message is added as unknown
 * content, so that it does not block the others. */
MUST_CHECK struct error *apply_or_leave_out(
	struct op *op, const struct adding *adding, const struct index_batch *batch);

/* ---- catch_up.c ---- */

/* One turn of work on an account's index. catch_up_run() sets *ret_more if the index is not up to
 * date afterwards. */
struct catch_up {
	struct mail_store *store;
	struct index *index;
	struct account_id account;
	uint64_t until_ns;
	bool (*pace)(void *context, size_t messages); /* as in struct search_pace */
	void *pace_context;
	uint64_t came_before_us;            /* mail saved later may be skipped; 0: no limit */
	bool is_staging;                    /* `index` is that of a rebuild */
	bool needs_rebuild;                 /* out: rebuild the index, to drop its dead documents */
	bool was_due;                       /* out: the index was behind */
	bool is_time_up;                    /* start no further page */
	bool spares_small;                  /* a small account gets no index */
	bool is_needless;                   /* out: no index was made, since none is needed */
	bool *owes;                         /* set if attachments are pending; may be NULL */
	const struct search_keeper *keeper; /* records what cannot be indexed; may be NULL */
	uint64_t cursor, id;                /* internal: the index's state as this turn knows it */
};
MUST_CHECK struct error *catch_up_run(struct op *op, struct catch_up *work, bool *ret_more);

/* Is the account without an index because it is small? */
MUST_CHECK struct error *catch_up_is_spared(struct op *op, struct mail_store *store,
	struct index *index, struct account_id account, bool *ret_is_spared);

/* Checks whether a turn would change the index. */
MUST_CHECK struct error *catch_up_is_due(struct op *op, struct mail_store *store,
	struct index *index, struct account_id account, bool *ret_is_due);

/* Rebuild an account in the staging index. `work` describes the live index. *ret_more is false once
 * the rebuild is complete. */
MUST_CHECK struct error *rebuild_begin(struct op *op, const struct catch_up *work);
MUST_CHECK struct error *rebuild_run(struct op *op, const struct catch_up *work, bool *ret_more);

/* ---- verify.c ---- */

/* Repairs the entries that are missing or marked as altered, and reads no other messages. */
MUST_CHECK struct error *verify_doubts(struct op *op, const struct catch_up *work);

/* Runs verify_doubts() if the index reports alterations. Call it before any update, which could
 * hide them. */
MUST_CHECK struct error *verify_altered(struct op *op, const struct catch_up *work);

/* Retries one message that is in the index as unknown content. */
MUST_CHECK struct error *verify_left_out(struct op *op, struct search *search,
	const struct search_subject *subject, const struct search_keeper *keeper);

/* Extracts a message's texts, and marks any attachments as pending. Sets *ret_lost to the reason if
 * the content is permanently unreadable, and otherwise to NULL. */
MUST_CHECK struct error *read_texts(struct op *op, struct mail_store *store,
	const struct index *index, const struct message *message, struct search_texts *ret_texts,
	const char **ret_lost);

/* The mode for a cursor that reads ahead for read_texts(). */
unsigned texts_ahead_mode(const struct index *index);

/* ---- attachments.c: the thread that indexes pending attachments ---- */

const struct attachment_rules *attachment_rules(void);
void attachments_start(struct search *search);

/* Queues an account that may have pending attachments. */
void attachments_enqueue(struct search *search, struct account_id account);

/* For tests: runs one turn without a time limit, in the caller's thread. */
MUST_CHECK struct error *attachments_catch_up(
	struct op *op, struct search *search, struct account_id account);
