#pragma once

/* Inside search/ only. */

#include "base/hash_map.h"
#include "base/sync.h"
#include "storage/follow/backlog.h"
#include "format/attachments.h"
#include "search/indexer/search.h"
#include "search/indexer/tika.h"

#define SEARCH_THREADS_MAX 64

struct search_config {
	uint64_t threads;           /* of the indexer, where the index is every node's */
	uint64_t rate;              /* messages read in a second; 0: as fast as it goes */
	uint64_t watch_rate;        /* messages per second that the scrub verifies; 0: none */
	uint64_t sweep_interval_ms; /* between looks for what no hint has told of */
	uint64_t small_bytes;       /* accounts with less mail get no index of their own accord */
	uint64_t text_bytes;        /* of a message */

	const char *tika; /* its address; empty: none */
	uint64_t tika_timeout_ms;
	uint64_t tika_text_bytes; /* of an attachment */
	uint64_t tika_tries;      /* of a message */
	struct attachment_rules attached;
	int attached_in; /* enum attached_in */
};

/* Which keys of SEARCH find what is attached. */
enum attached_in { ATTACHED_IN_FUZZY, ATTACHED_IN_TEXT };

extern struct search_config search_config;

/* Marks of an account in the indexer's backlog. */
enum {
	MARK_REBUILT = 1 << 0, /* its index is being rebuilt */
	MARK_DOUBTED = 1 << 1, /* a search missed something in its index */
};

/* ---- missed.c: accounts whose changes no hint told of, where several nodes make them ---- */

struct looked_at;

struct missed {
	struct mutex lock; /* of what follows */
	struct condition wake;
	/* By the last look at the notes: each account, and the state that it was in. */
	struct looked_at *looked_at;
	size_t count;
	uint64_t looked_ns;
	bool is_wanted; /* a look, before its time */
	bool is_stopping;

	pthread_t thread;
	uint64_t complete_ns; /* the thread's own: when a look last left nothing out; 0: never */
};

void missed_init(struct missed *missed);
void missed_done(struct missed *missed);

/* The thread puts those into the queue that the index is behind with. */
void missed_start(struct search *search);
void missed_stop(struct missed *missed);

/* Hints may have been lost: do not wait for the next look. */
void missed_look(struct missed *missed);

/* False: nobody here would know if a hint of it was lost. */
bool missed_has_looked_at(struct missed *missed, struct account_id account);

struct search {
	struct mail_store *store;
	struct index *index;
	struct backlog queue;
	struct bus *bus;     /* NULL: none */
	bool follows_others; /* the index is this node's, and other nodes change the accounts */
	bool is_started;
	pthread_t threads[SEARCH_THREADS_MAX];
	size_t thread_count;
	struct mutex pacing;          /* of the next two */
	struct hash_map adding_words; /* accounts for which a search is doing that */
	uint64_t pace_ns;             /* when the next message may be read */
	_Atomic unsigned failures;    /* in a row */
	struct search_keeper keeper;

	struct mutex taking; /* held by the thread that waits for the queue; of the next two */
	/* Of the accounts that were noted, the last that the queue had room for,
	 * and what backlog_take() says next if it forgets no other. */
	struct account_id noted;
	uint64_t noted_forgotten;

	struct tika *tika;   /* NULL: nobody reads attachments */
	struct backlog owed; /* accounts whose index owes attachments, or may */
	pthread_t owed_thread;
	atomic_bool is_stopping;
	unsigned times_away; /* its own: in a row */

	struct missed missed;
};

/* The indexer's threads yield to those that serve clients (nice(1)). */
#define SEARCH_NICENESS 10

/* Gives the account's index words, if it lacks them: at once if the account has little mail, and
 * otherwise in the background. */
MUST_CHECK struct error *search_add_words(
	struct op *op, struct search *search, struct account_id account);

/* ---- left_out.c: what cannot be indexed ---- */

/* `keeper` NULL, or without a function: nobody keeps it. */
MUST_CHECK struct error *report_left_out(struct op *op, const struct search_keeper *keeper,
	const struct search_subject *subject, unsigned attempts, const char *reason);

/* Messages that come to an index, some of which it may take neither now nor later. */
struct adding {
	struct index *index;
	struct account_id account;
	const struct search_keeper *keeper;
	struct index_add *adds;
	size_t count;
	const bool *is_old; /* each: it was left out before, which need not be told; NULL: none */
};

/* As index_apply of the batch with these. What is refused is put there as one that is not known, so
 * that it holds up no other. */
MUST_CHECK struct error *apply_or_leave_out(
	struct op *op, const struct adding *adding, const struct index_batch *batch);

/* ---- catch_up.c ---- */

/* One slice of work on an account's index; *ret_more when it is not up to date behind it.
 * `pace` is called after so many messages have been read. */
struct catch_up {
	struct mail_store *store;
	struct index *index;
	struct account_id account;
	uint64_t until_ns;
	bool (*pace)(void *context, size_t messages); /* false: stop; NULL: nobody cares */
	void *pace_context;
	uint64_t came_before_us; /* later mail may be left out; 0: none is */
	bool is_worn;            /* out: the index should be made anew, since much of it is dead */
	bool is_time_up;         /* no further page is begun */
	bool spares_small;       /* a small account gets no index */
	bool is_needless;        /* out: no index was made, since none is needed */
	bool *owes;              /* set when attachments are owed; NULL: nobody cares */
	const struct search_keeper *keeper; /* of what cannot be indexed; NULL: nobody */
	uint64_t cursor, id;                /* its own: of the index, as this turn knows it */
};
MUST_CHECK struct error *catch_up_run(struct op *op, struct catch_up *work, bool *ret_more);

/* Is the account without an index because it is small? */
MUST_CHECK struct error *catch_up_is_spared(struct op *op, struct mail_store *store,
	struct index *index, struct account_id account, bool *ret_is_spared);

/* Would it change the index? *ret_progress is another one as soon as anybody has done any of it. */
MUST_CHECK struct error *catch_up_is_due(struct op *op, struct mail_store *store,
	struct index *index, struct account_id account, bool *ret_is_due, uint64_t *ret_progress);

/* The index of the account made anew beside the one that is asked, whose work this is. *ret_more
 * false: it has taken that one's place. */
MUST_CHECK struct error *rebuild_begin(struct op *op, const struct catch_up *work);
MUST_CHECK struct error *rebuild_run(struct op *op, const struct catch_up *work, bool *ret_more);

/* ---- verify.c ---- */

/* Puts right what the index has lost, and what others have altered there as far as it can tell;
 * reads no other messages. */
MUST_CHECK struct error *verify_doubts(struct op *op, const struct catch_up *work);

/* The same if the index tells that others have altered anything: before anything is applied, since
 * that may hide it. */
MUST_CHECK struct error *verify_altered(struct op *op, const struct catch_up *work);

/* Indexes one message that is there as one that is not known. */
MUST_CHECK struct error *verify_left_out(struct op *op, struct search *search,
	const struct search_subject *subject, const struct search_keeper *keeper);

/* What an index is told of a message; its attachments are owed. *ret_lost: why its content cannot
 * be read, whatever is done; NULL: it can. */
MUST_CHECK struct error *read_texts(struct op *op, struct mail_store *store,
	const struct index *index, const struct message *message, struct search_texts *ret_texts,
	const char **ret_lost);

/* NULL: nothing is known of the mailbox. */
const struct index_coverage *find_coverage(
	const struct index_state *state, struct mailbox_id mailbox);

/* ---- attachments.c: a thread that reads what the indexer has left owing ---- */

const struct attachment_rules *attachment_rules(void);
void attachments_start(struct search *search);

/* Attachments of the account are owed, or may be. */
void attachments_owed(struct search *search, struct account_id account);

/* One turn of it without end, in the caller's thread: for tests. */
MUST_CHECK struct error *attachments_catch_up(
	struct op *op, struct search *search, struct account_id account);
