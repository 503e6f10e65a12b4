/* The columns and the tables of schema/mail_search.h. */

#include "storage/schema/mail_search.h"

/* clang-format off */
ROW(mail_search_row, stored_search,
	COLUMN(stored_search, scope, COLUMN_TEXT),
	COLUMN(stored_search, domains, COLUMN_TEXT),
	COLUMN(stored_search, tenant, COLUMN_UUID),
	COLUMN(stored_search, rank, COLUMN_U8),
	COLUMN(stored_search, caller, COLUMN_TEXT),
	COLUMN(stored_search, terms, COLUMN_TEXT),
	COLUMN(stored_search, since_us, COLUMN_U64),
	COLUMN(stored_search, includes_deleted, COLUMN_U8),
	COLUMN(stored_search, is_finished, COLUMN_U8),
	COLUMN(stored_search, hits, COLUMN_U64),
	COLUMN(stored_search, read, COLUMN_U64),
	COLUMN(stored_search, unreadable, COLUMN_U64),
	COLUMN(stored_search, failed, COLUMN_U64),
	COLUMN(stored_search, withheld, COLUMN_U64));

ROW(mail_search_hit_row, mail_search_hit,
	COLUMN(mail_search_hit, account, COLUMN_UUID),
	COLUMN(mail_search_hit, message, COLUMN_UUID),
	COLUMN(mail_search_hit, path, COLUMN_TEXT),
	COLUMN(mail_search_hit, flags, COLUMN_U16),
	COLUMN(mail_search_hit, received_us, COLUMN_U64),
	COLUMN(mail_search_hit, size, COLUMN_U64),
	COLUMN(mail_search_hit, sha256, COLUMN_BYTES),
	COLUMN(mail_search_hit, was_deleted, COLUMN_U8),
	COLUMN(mail_search_hit, is_copy, COLUMN_U8),
	COLUMN(mail_search_hit, state, COLUMN_U8));

ROW(recalled_row, recalled,
	COLUMN(recalled, search, COLUMN_UUID),
	COLUMN(recalled, folders, COLUMN_BYTES));
/* clang-format on */

const struct table mail_search_table = {
	.name = "mail_search",
	.id = 227,
	.kind = TABLE_PLAIN,
	.partition = {{"search_id", KEY_UUID}},
	.row_key = {[MAIL_SEARCH_HEAD] = {{"item_id", KEY_UUID}},
		[MAIL_SEARCH_HIT] = {{"item_id", KEY_UUID}}},
	.rows = {[MAIL_SEARCH_HEAD] = &mail_search_row, [MAIL_SEARCH_HIT] = &mail_search_hit_row},
	.ttl_s = MAIL_SEARCH_DAYS * 86400,
};

const struct table recalled_table = {
	.name = "recalled",
	.id = 228,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.row_key = {{{"message_id", KEY_UUID}}},
	.rows = {&recalled_row},
	.has_many_deletes = true,
};
