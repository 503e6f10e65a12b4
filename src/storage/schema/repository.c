/* Columns, tables and keys of schema/repository.h. */

#include "storage/schema/repository.h"

/* clang-format off */
ROW(repository_day_row, repository_day,
	COLUMN(repository_day, unused, COLUMN_U8));

ROW(repository_recipient_row, repository_recipient,
	COLUMN(repository_recipient, address, COLUMN_BYTES),
	COLUMN(repository_recipient, parameters, COLUMN_BYTES),
	COLUMN(repository_recipient, is_relayed, COLUMN_U8),
	COLUMN(repository_recipient, route, COLUMN_BYTES),
	COLUMN(repository_recipient, original, COLUMN_BYTES),
	COLUMN(repository_recipient, tenant, COLUMN_UUID),
	OPTIONAL_COLUMN(repository_recipient, user_at_us));

ROW(repository_envelope_row, repository_envelope,
	COLUMN(repository_envelope, sender, COLUMN_BYTES),
	COLUMN(repository_envelope, parameters, COLUMN_BYTES),
	COLUMN(repository_envelope, flags, COLUMN_U8),
	COLUMN(repository_envelope, spam_level, COLUMN_U8),
	COLUMN(repository_envelope, virus_level, COLUMN_U8),
	COLUMN(repository_envelope, protocol, COLUMN_BYTES),
	COLUMN(repository_envelope, client_address, COLUMN_BYTES),
	COLUMN(repository_envelope, helo, COLUMN_BYTES),
	COLUMN(repository_envelope, login, COLUMN_BYTES),
	COLUMN(repository_envelope, reason, COLUMN_BYTES),
	COLUMN(repository_envelope, recipients, COLUMN_BYTES),
	COLUMN(repository_envelope, subject, COLUMN_BYTES),
	COLUMN(repository_envelope, size, COLUMN_U64),
	COLUMN(repository_envelope, own_length, COLUMN_U64),
	COLUMN(repository_envelope, sender_tenant, COLUMN_UUID),
	OPTIONAL_COLUMN(repository_envelope, arrived_us));
/* clang-format on */

const struct table repository_day_table = {
	.name = "repository_day",
	.id = 57,
	.kind = TABLE_PLAIN,
	.partition = {{"shard", KEY_U8}},
	.row_key = {{{"day", KEY_U32}, {"name", KEY_BYTES}}},
	.rows = {&repository_day_row},
};

const struct table repository_mail_table = {
	.name = "repository_mail",
	.id = 58,
	.kind = TABLE_PLAIN,
	.partition = {{"day", KEY_U32}, {"name", KEY_BYTES}},
	.row_key = {{{"mail_id", KEY_UUID}}},
	.rows = {&repository_envelope_row},
	.has_many_deletes = true,
};

struct slice key_repository_days(void)
{
	return SLICE("\0");
}

struct slice key_repository_day(struct arena *arena, uint32_t day, struct slice name)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, 0);
	buf_u32(&key, day);
	buf_append(&key, name);
	return buf_as_slice(&key);
}

struct slice key_repository_mails(struct arena *arena, uint32_t day, struct slice name)
{
	struct buf key = buf_in(arena);
	buf_u32(&key, day);
	buf_append(&key, name);
	return buf_as_slice(&key);
}
