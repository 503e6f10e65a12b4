#pragma once

/* Finds the users whose push subscriptions a change of an account may concern. Any thread, but one
 * at a time for each account. */

#include "base/hash_map.h"
#include "base/sync.h"
#include "front/jmap/jmap.h"

/* Remembers the folders that are shared with a group or with anyone, for the accounts that have
 * some. */
struct audiences {
	struct mutex lock;
	struct hash_map by_owner;
};

void audiences_init(struct audiences *audiences);
void audiences_done(struct audiences *audiences);

/* Appends the struct account_id of each such user. */
MUST_CHECK struct error *audiences_find(struct op *op, struct audiences *audiences,
	const struct jmap_service *service, struct account_id owner, struct buf *users);
