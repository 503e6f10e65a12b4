/* The columns and the table of schema/purged.h. */

#include "storage/schema/purged.h"

ROW(purged_origin_row, purged_origin, COLUMN(purged_origin, message, COLUMN_UUID));
ROW(purged_pending_row, purged_pending, COLUMN(purged_pending, account, COLUMN_UUID),
	COLUMN(purged_pending, origin, COLUMN_UUID), COLUMN(purged_pending, name_hash, COLUMN_U64));

const struct table purged_table = {
	.name = "purged",
	.id = 183,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {[PURGED_ORIGIN] = {{"message_id", KEY_UUID}},
		[PURGED_PENDING] = {{"message_id", KEY_UUID}}},
	.rows = {[PURGED_ORIGIN] = &purged_origin_row, [PURGED_PENDING] = &purged_pending_row},
	.has_many_deletes = true,
};

struct slice key_purged_pending(struct arena *arena)
{
	return key_id(arena, (struct uuid){0});
}
