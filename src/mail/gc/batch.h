#pragma once

/* Private to mail/gc. A batch of candidates passes through a list of steps. Every candidate
 * finishes one step before any begins the next, so each sees the order that README.md requires. */

#include "mail/store/internal.h"

#define BATCH_MAX 100

enum candidate_state {
	CANDIDATE_OPEN = 1,    /* the candidate has passed every step so far */
	CANDIDATE_DROPPED = 2, /* keep the content; remove candidate and deletion record */
	CANDIDATE_SETTLED = 4, /* nothing remains but to mark the candidate as done */
	CANDIDATE_WAITS = 8,   /* the candidate is left for a later round */
};

/* A candidate, with the state of its message's rows. */
struct candidate {
	struct message_id message;
	struct blob_id blob;
	struct account_id account;
	uint8_t shard; /* `shard` and `day` identify the candidate's bucket */
	uint32_t day;
	uint64_t version;   /* the MODSEQ or time at which it became a candidate */
	uint64_t arose_us;  /* the time from which the candidate's age is counted */
	uint64_t before_us; /* the grace period has passed for deletions up to this time */
	uint64_t applied;   /* the projections had all commits up to here before they were read */
	enum candidate_state state;
	bool is_purged; /* a purge does not wait for the grace period */
	bool has_location;
	bool has_deletion;
	bool account_is_unreadable; /* the candidate failed because its account cannot be read */
	bool is_unreferenced;       /* nothing refers to the blob any more */
	bool blob_is_young;         /* an append may still add a reference to the blob */
	/* The number of the account's account_home rows at the first authority check. If the second
	 * check counts another number, the candidate waits. */
	size_t home_rows;
	uint64_t deletion_version;
	struct message_deletion gone;
	uint64_t name_hash; /* the Message-ID hash from the summary; 0: none */
};

struct batch {
	struct mail_store *store;
	struct candidate items[BATCH_MAX];
	size_t count;
	size_t removed; /* the number of blobs removed, including earlier batches */
};

/* A step has one of the two callbacks `one` and `many`. If `many` fails, it is repeated for each
 * candidate alone, so it must be idempotent. The candidates of a batch have different messages. */
struct step {
	/* A mask of the enum candidate_state values that the step applies to. A step with 0 ends
	 * the list. */
	unsigned states;
	struct error *(*one)(struct op *op, struct batch *batch, struct candidate *c);
	struct error *(*many)(
		struct op *op, struct batch *batch, struct candidate *const *list, size_t count);
};

#define STEPS_MAX 10

/* The steps of decide.c. The content of a candidate that is still open after them may be
 * deleted. */
extern const struct step deciding_steps[STEPS_MAX];
/* The steps of remove.c. */
extern const struct step removing_steps[STEPS_MAX];

/* Sets ret_is_held[i] if the account of list[i] is on legal hold. */
MUST_CHECK struct error *candidates_are_on_hold(struct op *op, struct mail_store *store,
	struct candidate *const *list, size_t count, bool *ret_is_held);

/* Does any data centre know a message that shares the content? */
MUST_CHECK struct error *blob_is_shared_anywhere(
	struct op *op, struct engine *engine, struct blob_id blob, bool *ret_is);

/* The timeout of a request to the content store. A collection round has no deadline of its own, and
 * must not hang when the content store does. */
#define CONTENT_REQUEST_NS (10 * NS_PER_S)
