#pragma once

/* What the files of mail/maildrop share. */

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/sync.h"
#include "mail/maildrop/maildrop.h"
#include "storage/schema/maildrop.h"

#define WEEK_US (US_PER_S * 7 * 86400)

struct maildrops {
	struct mail_store *store;
	struct engine *engine;
	struct uuid writer; /* identifies this process in its week rows */
	bool records_usage;
	struct mutex lock;       /* guards the members below */
	struct hash_map known;   /* account_id -> struct known_usage */
	struct hash_map changed; /* account_id -> non-NULL: its usage row is out of date */
	/* Like `changed`, for usage counted during a network partition. */
	struct hash_map incomplete;
};

static inline uint32_t week_of(struct message_id id)
{
	return (uint32_t)(uuid_made_at_us(id.uuid) / WEEK_US);
}

/* Defined in listing.c. */
enum listing_reach { LIST_HERE, LIST_EVERYWHERE_IF_POSSIBLE, LIST_EVERYWHERE };
MUST_CHECK struct error *list_messages(struct op *op, struct maildrops *drops,
	struct account_id account, enum listing_reach reach, struct maildrop_listing *ret_listing);

/* Defined in usage.c. */
MUST_CHECK struct error *maildrop_quota(struct op *op, struct mail_store *store,
	struct account_id account, bool is_for_limit, bool may_be_cached, struct quota *ret_quota);
void usage_add(struct maildrops *drops, struct account_id account, uint64_t size);
void usage_invalidate(struct maildrops *drops, struct account_id account);
void usage_forget_all(struct maildrops *drops);
struct slice usage_partition(struct arena *arena, struct account_id account, struct slice address);
