#pragma once

/* The POP3 UIDLs that messages had on another server. They are stored in one document of the
 * account. The key, called `place`, is the UIDVALIDITY and UID with which a message first arrived
 * here, because moves and failovers do not change those. */

#include "mail/store/folders/uidvalidity.h"

struct kept_uidl {
	uint64_t place;
	struct slice uidl;
};

struct kept_uidls {
	struct kept_uidl *items; /* ascending by place; grows by ARENA_PUSH */
	size_t count;
	struct blob_id version;
};

/* Returns the key (`place`) of a message that was not copied or moved to its folder. */
static inline uint64_t place_of_arrival(struct uidvalidity_history history, uint32_t uid)
{
	return (uint64_t)uidvalidity_at_arrival(history, uid) << 32 | uid;
}

static inline uint64_t first_place(
	struct uidvalidity_history history, const struct message *message)
{
	return message->first_uid ? (uint64_t)message->first_uidvalidity << 32 | message->first_uid
				  : place_of_arrival(history, message->uid);
}

MUST_CHECK struct error *kept_uidls_read(struct op *op, struct mail_store *store,
	struct account_id account, struct kept_uidls *ret_uidls);

/* Returns the item with this key, or NULL. */
struct kept_uidl *kept_uidls_find(const struct kept_uidls *uidls, uint64_t place);

/* Stores the items, in any order, in place of the version that was read. If several items have the
 * same `place` or the same UIDL, only the first is kept. Items with an empty UIDL are left out. */
MUST_CHECK struct error *kept_uidls_write(struct op *op, struct mail_store *store,
	struct account_id account, const struct kept_uidls *uidls);
