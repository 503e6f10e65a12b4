#pragma once

/* Accounts that are in use, for a thread of the owner's that looks after each in its turn: soon
 * after it came into use, and from then on again and again. Any thread may say that one is used. */

#include "base/hash_map.h"
#include "base/metric.h"
#include "base/sync.h"
#include "schema/ids.h"

/* From the end of a turn that looked at all of an account to its next one. */
#define IN_USE_ROUND_NS (20 * NS_PER_S)

/* One of them; what else the owner notes of it stands behind this in a struct of his. */
struct used_account {
	struct account_id account;
	uint64_t used_ns;
	uint64_t due_ns;
	bool is_seen;             /* to the end, since it came into use: others come first */
	bool is_damaged;          /* as was found since its last turn began: it comes first */
	uint64_t urgent_until_ns; /* damage that is met later is such as nothing puts right */
	uint64_t round_ns;        /* when the round that is under way was due; 0: none is */
};

struct in_use_terms {
	size_t size;          /* of the owner's struct */
	size_t most;          /* more that are in use have to wait until others are not */
	const uint64_t *rate; /* a setting: what is looked at in a second; 0: nothing is */
	struct metric *round; /* seconds from when an account was due to the end of its round */
};

struct in_use {
	const struct in_use_terms *terms;
	struct mutex lock; /* of what follows */
	struct condition wake;
	struct hash_map accounts; /* account_id -> struct used_account */
	bool is_stopping;
	uint64_t hurry_until_ns;
};

void in_use_init(struct in_use *in_use, const struct in_use_terms *terms);
void in_use_done(struct in_use *in_use);

/* Under the lock. It is used now; zeroed if it was not. NULL: there is no room. */
void *in_use_note(struct in_use *in_use, struct account_id account);

/* Under the lock. Damage was met in it, if it is one of them: it is looked at next, and since
 * damage seldom keeps to one account, all are looked at much faster for a while. */
void in_use_hurry(struct in_use *in_use, struct account_id account);

/* Waits until one is due and copies what is known of it, `size` bytes. False: told to stop. */
bool in_use_take(struct in_use *in_use, void *ret_account);

/* Under the lock, by the thread that took it, which nobody else takes it from. */
void *in_use_give_back(struct in_use *in_use, struct account_id account, bool is_seen);

/* `count` more were looked at: waits as the rate demands. False: told to stop. */
bool in_use_pace(struct in_use *in_use, size_t count);

void in_use_stop(struct in_use *in_use);
