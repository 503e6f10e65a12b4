#pragma once

/* Counts a node's watched accounts in a fixed number of slots, to which accounts are hashed. Not
 * thread-safe. */

#include "storage/schema/ids.h"

#define SLOT_COUNT 256

struct slots {
	uint32_t watches[SLOT_COUNT];
};

/* The last byte of an account's id is random, so it serves as the hash. */
static inline unsigned slot_of(struct account_id account)
{
	return account.uuid.bytes[sizeof(account.uuid.bytes) - 1];
}

static inline bool slots_is_watched(const struct slots *slots, struct account_id account)
{
	return slots->watches[slot_of(account)] > 0;
}

/* Each call with `is_watched` true needs a later one with false. */
static inline void slots_watch(struct slots *slots, struct account_id account, bool is_watched)
{
	slots->watches[slot_of(account)] += is_watched ? 1U : -1U;
}
