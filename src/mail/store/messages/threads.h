#pragma once

/* Assigns thread ids (RFC 8621 section 3). A thread key is the hash of a msg-id and the base
 * subject. A message joins the thread of its first key that has one, or starts a thread; its
 * other keys then lead there too. Threads are never merged, so an id never changes. */

#include "storage/commit/commit.h"
#include "format/summary.h"
#include "mail/model/message.h"

/* The limit on a message's thread keys. They come from its own Message-ID, then its parent's, the
 * thread root's and further references. */
#define THREAD_KEYS_MAX 8

struct thread_candidate {
	struct message_id message;
	uint64_t keys[THREAD_KEYS_MAX];
	size_t key_count;
	/* Results of plan_threads(). */
	struct uuid thread_id;
	struct slice new_keys; /* the keys to record in the log item */
};

void thread_candidate_init(struct arena *arena, struct message_id message,
	const struct message_summary *summary, struct thread_candidate *ret_candidate);

/* The messages of one change, and the stored rows of their keys. */
struct thread_lookup {
	struct thread_candidate *candidates;
	size_t count;
	struct engine_read *reads; /* one for each key of each candidate */
	size_t read_count;
	/* In an encrypted store, the reads are repeated from this index on, with the keys as they
	 * were stored before the encryption. Otherwise it is 0. */
	size_t unkeyed_from;
	uint64_t applied; /* the rows cover the log up to here */
};

/* Prepares `reads`, which the caller must pass to engine_get_many() before it commits. The array
 * has room for one more read of the caller's. */
MUST_CHECK struct error *thread_lookup_begin(struct op *op, struct commit *commit,
	struct account_id account, struct thread_candidate *candidates, size_t count,
	struct thread_lookup *ret_lookup);

/* Assigns the ids in order, from the rows and the log after them. Call it once for each plan. */
MUST_CHECK struct error *plan_threads(struct op *op, struct engine *engine,
	struct commit_plan *plan, struct thread_lookup *lookup);
