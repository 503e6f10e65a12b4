#pragma once

/* For imports and restores, which must leave disk space for delivery. */

#include "node/disk_room.h"
#include "storage/engine/engine.h"
#include "mail/store/store.h"

/* Fails with ERR_LIMIT if the local disk has no room for `bytes`. A shared store is not checked,
 * because it is not on this node's disk. */
MUST_CHECK static inline struct error *mail_store_require_room(
	struct op *op, struct mail_store *store, uint64_t bytes)
{
	return mail_store_engine(store)->is_shared ? NULL : disk_require_room(op, NULL, bytes);
}
