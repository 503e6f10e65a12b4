/* Columns, tables and keys of schema/sites.h. */

#include "storage/schema/sites.h"

/* clang-format off */
ROW(site_names_row, site_names,
	COLUMN(site_names, revision, COLUMN_U64),
	COLUMN(site_names, names, COLUMN_BYTES),
	COLUMN(site_names, added, COLUMN_U32));
ROW(site_order_row, site_order,
	COLUMN(site_order, stamp, COLUMN_U64),
	COLUMN(site_order, site, COLUMN_U8),
	COLUMN(site_order, kind, COLUMN_U8),
	COLUMN(site_order, heir, COLUMN_U8),
	COLUMN(site_order, at_us, COLUMN_U64));
/* clang-format on */

const struct table site_table = {
	.name = "site",
	.id = 40,
	.kind = TABLE_CAS,
	.partition = {{"zero", KEY_U8}},
	.static_row = &site_names_row,
	.condition_columns = 1,
};

const struct table site_order_table = {
	.name = "site_order",
	.id = 41,
	.kind = TABLE_PLAIN,
	.partition = {{"zero", KEY_U8}},
	.row_key = {{{"stamp", KEY_U64}, {"order", KEY_BYTES}}},
	.rows = {&site_order_row},
};

struct slice key_sites(struct arena *arena)
{
	return key_kind_row(arena, 0);
}

struct slice key_site_order(struct arena *arena, const struct site_order *order)
{
	struct buf key = buf_in(arena);
	buf_append(&key, key_u64_row(arena, order->stamp));
	buf_u8(&key, order->site);
	buf_u8(&key, order->kind);
	buf_u8(&key, order->heir);
	return buf_as_slice(&key);
}
