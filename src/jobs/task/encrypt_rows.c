/* Encrypts rows again with the first key. A row of a table without CAS is rewritten at its own
 * version, so that any later write or delete wins (engine/row_cipher.c). Rows of a CAS table are
 * rewritten only if the static row is unchanged, because every other change of the partition
 * updates that row. */

#include "jobs/task/encrypt_rows.h"

#include "base/hex.h"
#include "storage/blob/blob_sealed.h"
#include "storage/engine/rows.h"
#include "storage/engine/sites.h"
#include "storage/schema/account.h"
#include "storage/schema/admin.h"
#include "storage/schema/message.h"
#include "storage/schema/queue.h"
#include "storage/schema/sort_block.h"
#include "storage/schema/table_policy.h"
#include "storage/schema/totp.h"

#define PAGE 64
#define CONFLICTS_MAX 20

/* The columns that are encrypted separately within their rows. The id that such an envelope is
 * bound to is the row's partition key. */
static const struct enveloped {
	const struct row_type *type;
	size_t offset;
	bool is_derived; /* true if a reader that cannot decrypt the column computes it again */
} enveloped[] = {
	{&message_summary_row, offsetof(struct message_summary_columns, details), true},
	{&sort_block_row, offsetof(struct sort_block, entries), true},
	{&message_content_row, offsetof(struct message_content, bytes), false},
	{&queue_content_row, offsetof(struct queue_content, bytes), false},
};

/* Encrypts the column's envelope again if it uses an old key, and updates row->value. */
static struct error *renew_envelope(
	struct op *op, const struct enveloped *column, struct mutation *row)
{
	char *fields = arena_alloc(&op->arena, column->type->size);
	struct slice *envelope = (struct slice *)(void *)(fields + column->offset),
		     renewed = SLICE_NONE;
	uint8_t digest[SHA256_SIZE];
	struct blob_id id;
	TRY(row_decode(op, column->type, row->value, fields));
	if ((envelope->len || !column->is_derived) && uuid_from_slice(row->partition, &id.uuid))
		TRY(blob_reencrypt_value(op, id, *envelope, &renewed));
	if (!renewed.ptr)
		return NULL;

	*envelope = renewed;
	if (column->type == &message_content_row) {
		sha256_of(renewed, digest);
		((struct message_content *)(void *)fields)->sha256 =
			slice_of(digest, sizeof(digest));
	}
	row->value = row_encode_in(&op->arena, column->type, fields);
	return NULL;
}

/* Returns true if the row may be deleted because its key is lost. The rows of accounts are left to
 * a repair. TOTP keys stay, because deleting one would turn two-step login off. */
static bool may_discard(
	const struct row_renewal *renewal, const struct table *table, const struct engine_row *row)
{
	return row->lost_key && slice_equal(seal_key_name(row->lost_key), renewal->lost_key) &&
	       table_policy_of(table).backup != BACKUP_IN_IMAGE && table != &totp_table;
}

/* Adds a mutation for a row that needs one. A damaged row is not rewritten, because no key decrypts
 * it. */
static struct error *add_if_outdated(struct op *op, struct row_renewal *renewal,
	const struct table *table, struct slice partition, const struct engine_row *row,
	struct mutations *out)
{
	struct mutation renewed = {table, partition, row->key, row->value, row->version,
		.rewrites = (uint16_t)(row->rewrites + 1)};
	if (may_discard(renewal, table, row))
		mutations_delete(out, table, partition, row->key, row->version);
	if (row->is_damaged || !table_encrypts(table, row->key))
		return NULL;
	for (const struct enveloped *column = enveloped;
		column != enveloped + ARRAY_SIZE(enveloped); column++) {
		struct error *err = column->type == table->rows[(uint8_t)AT(row->key, 0)]
					    ? renew_envelope(op, column, &renewed)
					    : NULL;
		if (err && err->kind != ERR_CORRUPT)
			return err;
		if (err && !column->is_derived)
			renewal->report_damage(
				renewal->context, arena_printf(&op->arena, "content %s: %s",
							  hex_format(&op->arena, partition),
							  error_chain(&op->arena, err)));
	}
	if (!row->has_current_key || renewed.value.ptr != row->value.ptr)
		*ARENA_PUSH_SIZED(&op->arena, out->items, out->count, out->capacity) = renewed;
	return NULL;
}

/* `expected` is the static row of a CAS table, which was read before this call. */
static struct error *renew_page(struct op *op, struct row_renewal *renewal,
	const struct table *table, struct slice partition, struct slice expected,
	struct slice *inout_from)
{
	struct engine *engine = renewal->engine;
	const enum read_level level = table->kind == TABLE_CAS         ? READ_SERIAL
				      : engine->has_remote_datacenters ? READ_EVERYWHERE
								       : READ_NORMAL;
	struct engine_rows rows;
	struct slice current;
	TRY(engine_scan(
		engine, op, table, partition, *inout_from, SLICE_NONE, PAGE, false, level, &rows));
	struct mutations out = {.arena = &op->arena};
	for (size_t i = 0; i < rows.count; i++)
		TRY(add_if_outdated(op, renewal, table, partition, &rows.rows[i], &out));
	if (table->kind == TABLE_PLAIN)
		TRY(engine_write(engine, op, out.items, out.count, DURABLE_EVERYWHERE));
	else if (out.count)
		TRY(engine_cas(engine, op,
			&(struct cas){table, partition, expected, out.items, out.count}, &current));

	renewal->visited += rows.count;
	for (size_t i = 0; i < out.count; i++)
		++*(out.items[i].is_delete ? &renewal->discarded : &renewal->rewritten);
	struct buf next = buf_in(&op->arena);
	if (rows.count == PAGE) {
		buf_append(&next, rows.rows[PAGE - 1].key);
		buf_u8(&next, 0);
	}
	*inout_from = buf_as_slice(&next);
	return NULL;
}

/* Finds the data centre whose replicas decide the partition's CAS, or NULL if all of them do. */
static struct error *find_home(struct op *op, struct engine *engine, const struct table *table,
	struct slice partition, const char **ret_home)
{
	struct account_static state = {0};
	bool found;
	*ret_home = table == &task_table ? sites_get(engine->sites, sites_local(engine->sites)).name
					 : NULL;
	if (table != &account_table || !sites_are_several(engine->sites))
		return NULL;
	TRY(rows_get_unless_damaged(
		engine, op, table, partition, SLICE_NONE, &account_static_row, &found, &state));
	if (found && state.home.len)
		*ret_home = arena_cstr(&op->arena, state.home);
	return NULL;
}

static struct error *renew_by_cas(struct op *op, struct row_renewal *renewal,
	const struct table *table, struct slice partition, const char *home,
	struct slice *inout_from)
{
	ROUTE_VIA(op, home);
	struct engine_row state;
	bool found;
	TRY(engine_get(
		renewal->engine, op, table, partition, SLICE_NONE, READ_SERIAL, &found, &state));
	if (found && !state.is_damaged)
		return renew_page(op, renewal, table, partition, state.value, inout_from);
	if (found)
		renewal->report_damage(renewal->context,
			arena_printf(&op->arena, "the partition %s of %s is damaged",
				hex_format(&op->arena, partition), table->name));
	*inout_from = SLICE_NONE;
	return NULL;
}

struct error *encrypt_rows(struct op *op, struct row_renewal *renewal, const struct table *table,
	struct slice partition, struct slice *inout_from)
{
	const char *home;
	if (table->kind == TABLE_PLAIN)
		return renew_page(op, renewal, table, partition, SLICE_NONE, inout_from);
	/* Each data centre has its own tasks, which no other reads. */
	if (table == &task_table &&
		!slice_equal(partition, key_tasks(&op->arena, renewal->engine->datacenter))) {
		*inout_from = SLICE_NONE;
		return NULL;
	}

	TRY(find_home(op, renewal->engine, table, partition, &home));
	for (int conflicts = 0;; conflicts++) {
		struct error *err = renew_by_cas(op, renewal, table, partition, home, inout_from);
		if (!err || err->kind != ERR_CONFLICT || conflicts == CONFLICTS_MAX)
			return err;
	}
}
