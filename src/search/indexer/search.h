#pragma once

/* Search with an index that may lag. Background threads follow the accounts' logs and update their
 * indexes. A search uses the index to rule out covered messages that certainly lack a text, and
 * checks the rest itself. So a late, incomplete or unavailable index makes a search slower, but not
 * wrong. */

#include "base/setting.h"
#include "storage/bus/bus.h"
#include "search/index/index.h"
#include "mail/store/mailbox.h"

struct search;

extern const struct setting search_settings[];

/* Borrows the store, and takes ownership of the index. A NULL search stands for "no index" in the
 * life cycle and query functions. */
struct search *search_new(struct mail_store *store, struct index *index);

/* Returns true if search.tika is set, so the index must support attachments.
 * search_check_attachments() returns ERR_INVALID if that setting is unusable. */
bool search_wants_attachments(void);
MUST_CHECK struct error *search_check_attachments(struct op *op);

/* Enables the attachment thread, if the index supports attachments. Call it before
 * search_start(). */
MUST_CHECK struct error *search_read_attachments(struct op *op, struct search *search);

/* ---- Messages that cannot be indexed, although the index is available ---- */

/* One message or, with a nil mailbox, all of an account's unindexed changes. */
struct search_subject {
	struct account_id account;
	struct mailbox_id mailbox;
	uint32_t uid;
};

/* Records what could not be indexed. Searches scan such messages, and indexing continues past
 * them. */
struct search_keeper {
	/* The record must be durable on return, because the index then moves on. */
	struct error *(*put)(struct op *op, void *context, const struct search_subject *subject,
		unsigned attempts, const char *reason);
	void *context;
};

/* Call this before search_start(). The keeper is used until search_stop(). */
void search_keep(struct search *search, struct search_keeper keeper);

/* Checks whether the subject has been indexed or deleted. If each node has its own index, only
 * deletion counts. */
MUST_CHECK struct error *search_is_settled(struct op *op, struct search *search,
	const struct search_subject *subject, bool *ret_settled);

/* Retries indexing the subject. Sets *ret_reason to why that failed, or to NULL on success. Returns
 * an error only for an outage. */
MUST_CHECK struct error *search_try_again(struct op *op, struct search *search,
	const struct search_subject *subject, const char **ret_reason);

/* ---- Life cycle ---- */

/* Starts the indexer threads. They first find the accounts that a crash left unindexed. */
void search_start(struct search *search);

/* Stops the threads. The index can still be queried. */
void search_stop(struct search *search);

/* Stops it, and closes the index. */
void search_free(struct search *search);

/* Queues a changed account without blocking, and does not wait for a batch. If the queue is
 * full, the account is found later through its dirty marker. */
void search_account_changed(struct search *search, struct account_id account);

/* As search_account_changed(), for the commit at `modseq`. Indexing may wait for a batch
 * (search.batch). */
void search_committed(struct search *search, struct account_id account, uint64_t modseq);

/* Returns true if all nodes share one index, so that only one node needs each change
 * notification. */
bool search_is_shared(const struct search *search);

/* An alternative to search_account_changed(): joins the work group `index` of a bus that has not
 * started. A notification is acknowledged once the index has its change. */
void search_join(struct search *search, struct bus *bus);

/* Makes a node's own index follow the changes of all nodes. Call it before the bus and the search
 * start. It does nothing without an index, or with a shared one. */
void search_follow_others(struct search *search, struct bus *bus);

/* The index's result for one text in one mailbox. Of the UIDs below `below`, only those in `maybe`
 * can match. `maybe` includes covered messages that are missing from the index. */
struct search_narrowing {
	uint32_t below; /* 0: nothing is known */
	struct uid_set maybe;
	struct uid_set sure; /* those in `maybe` that certainly match, and need not be read */
};

/* Queries the index for a folded needle. `fields` is as in struct index_query. It cannot fail: if
 * the index is unusable, `below` is 0. Call it before reading the searched snapshot again. */
void search_narrow(struct op *op, struct search *search, struct account_id account,
	const struct snapshot *snapshot, unsigned fields, struct slice needle,
	struct search_narrowing *ret_narrowing);

static inline bool search_is_left_out(const struct search_narrowing *narrowing, uint32_t uid)
{
	return uid < narrowing->below && !uid_set_contains(&narrowing->maybe, uid);
}

/* ---- Fuzzy word search (RFC 6203) ---- */

/* Returns true if there is an index with words, which FUZZY requires. */
bool search_has_words(const struct search *search);

/* The index's result for some words in one mailbox. Of the UIDs below `below`, only those in `hits`
 * can match. */
struct search_ranking {
	uint32_t below; /* 0: nothing is known */
	const struct index_hit *hits;
	size_t count;
	/* If attachments were searched: the number of messages whose attachments are pending,
	 * possibly too high. Their other fields were searched. */
	uint64_t owed;
};

/* Like search_narrow(), for words. `is_exact` is as in struct index_word_query. */
void search_rank(struct op *op, struct search *search, struct account_id account,
	const struct snapshot *snapshot, unsigned fields, const struct search_words *words,
	bool is_exact, struct search_ranking *ret_ranking);

/* Returns INDEX_ATTACHED_FIELD if this kind of key searches attachments, and otherwise 0. */
unsigned search_attached_field(const struct search *search, bool is_fuzzy);

/* For a message that the index does not cover: returns true if it has attachments that would be
 * indexed. */
bool search_may_have_pending_attachments(
	struct op *op, const struct search *search, struct slice content);

/* Looks up a message's score, which is 0 if it does not match. Returns false if the index does not
 * know. */
bool search_ranking_score(const struct search_ranking *ranking, uint32_t uid, unsigned *ret_score);

/* Scores a message from its content, using the same words as the index. Returns 0 if it does not
 * match. */
unsigned search_score_message(struct op *op, struct slice content, size_t header_length,
	unsigned fields, const struct search_words *words);

/* ---- For the administrator ---- */

/* Returns true if the indexer's last few turns have all failed. */
bool search_is_failing(const struct search *search);

/* Checks OpenSearch and Tika, where they are used, and updates their health findings. False: one
 * failed. search_stop ends it early. NULL is allowed. */
bool search_probe(struct search *search);

struct search_status {
	uint64_t modseq; /* of the account */
	uint64_t cursor; /* of its index; 0: there is none */
	uint64_t messages;
	uint64_t indexed; /* messages that the index covers */
	bool is_waiting;  /* the account is queued */
	bool is_small;    /* it has no index and needs none */
};
MUST_CHECK struct error *search_status(struct op *op, struct search *search,
	struct account_id account, struct search_status *ret_status);

/* Counts everything in the account's index. That takes about half a second for a million
 * messages. */
MUST_CHECK struct error *search_measure(struct op *op, struct search *search,
	struct account_id account, struct index_size *ret_size);

/* Rebuilds the account's index in the background, while searches use the old one. The request does
 * not survive a restart. */
MUST_CHECK struct error *search_rebuild(
	struct op *op, struct search *search, struct account_id account);

/* A throttle, called with the number of messages processed. It may sleep, and returns false to stop
 * the work. NULL means no throttle. */
struct search_pace {
	bool (*pace)(void *context, size_t messages);
	void *context;
	/* The start time of a rebuild in several steps. Later mail is left to the indexer. 0: no
	 * limit. */
	uint64_t begun_us;
};

/* Does a few seconds of a rebuild in the caller's thread. Unless `is_first`, it continues the
 * existing staging index, even one from another process. *ret_more is false once the rebuild is
 * complete. */
MUST_CHECK struct error *search_rebuild_step(struct op *op, struct search *search,
	struct account_id account, bool is_first, const struct search_pace *pace, bool *ret_more);

/* Discards an unfinished rebuild. */
MUST_CHECK struct error *search_rebuild_drop(
	struct op *op, struct search *search, struct account_id account);

/* Removes outdated physical indexes. Call it after all accounts have been rebuilt. */
MUST_CHECK struct error *search_settle(struct op *op, struct search *search);

/* How search_verify() checks the covered part of an index against the messages. */
enum verify_mode {
	VERIFY_REPORTS, /* changes nothing */
	VERIFY_REPAIRS, /* repairs what differs */
	VERIFY_RENEWS,  /* every message is indexed again */
	VERIFY_RETRIES, /* only messages that could not be read before */
	VERIFY_DOUBTS,  /* only entries that are missing or marked as altered */
};

struct verify_scope {
	enum verify_mode mode;
	struct slice path; /* one mailbox; empty: all */
	uint32_t uid;      /* one message in that mailbox; 0: all */
	struct search_pace pace;
	bool is_scrub; /* leaves catching up to the indexer, and logs what it repairs */
};

/* The value of search.watch_rate. */
uint64_t search_scrub_rate(void);

struct verify_report {
	uint64_t mailboxes;
	uint64_t checked;    /* messages */
	uint64_t missing;    /* covered, but not in the index */
	uint64_t stale;      /* wrong message or text, or not found by its own text */
	uint64_t orphaned;   /* entries without a message */
	uint64_t unreadable; /* content unreadable, or attachments abandoned */
	uint64_t lost;       /* those of `unreadable` whose content is missing or damaged */
	uint64_t behind;     /* not covered yet, so searches scan them */
	uint64_t fixed;
};

/* Verifies an account's index, and adds to the report. Returns ERR_CANCELLED if the throttle stops
 * it. */
MUST_CHECK struct error *search_verify(struct op *op, struct search *search,
	struct account_id account, const struct verify_scope *scope,
	struct verify_report *inout_report);

/* Brings one account's index up to date, in the caller's thread. */
MUST_CHECK struct error *search_catch_up(
	struct op *op, struct search *search, struct account_id account);
