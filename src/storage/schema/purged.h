#pragma once

/* What remains of purged mail, from feature level 9: only ids, and for a short time a hash. */

#include "storage/schema/keys.h"

enum purged_row_kind { PURGED_ORIGIN, PURGED_PENDING };

/* Records a purge, so that a restore from a backup does not bring the message back. The row
 * outlasts the account. Partition: the account; row key: the message's origin
 * (mail/store/messages/origin.h). Its version is the time of the id `message`, so the newest purged
 * copy wins. A restored copy has a second row, whose partition is the origin, because a user who is
 * restored again gets a new account. */
struct purged_origin {
	struct uuid message;
};

/* The mail log may still have entries about this message. Partition: nil; row key: the message. */
struct purged_pending {
	struct uuid account, origin;
	uint64_t name_hash; /* as in the message's summary */
};

extern const struct table purged_table;
extern const struct row_type purged_origin_row, purged_pending_row;

struct slice key_purged_pending(struct arena *arena);
