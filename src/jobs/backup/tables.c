/* Copies the rows, as they are stored, of each table whose backup policy requires it. */

#include "jobs/backup/tables.h"

#include "base/clock.h"
#include "base/random.h"
#include "storage/copies/store_record.h"
#include "storage/schema/delegation.h"
#include "storage/schema/directory.h"
#include "storage/schema/keys.h"
#include "storage/schema/maildrop.h"
#include "storage/schema/queue.h"
#include "storage/schema/repository.h"
#include "storage/schema/retention.h"
#include "storage/schema/table_policy.h"
#include "storage/schema/totp.h"

#define PAGE 256
#define PAUSE_NS (500 * NS_PER_MS)
#define TRIES 60

/* The tables with the policy BACKUP_WITH_CONTENT, in the order in which mail passes through them.
 * They are copied before the other tables. A row that refers to their mail is written before the
 * mail, so the backup has that row for all mail that it has. */
static const struct table *const with_mail[] = {
	&repository_mail_table, &queue_mail_table, &maildrop_message_table};

/* Returns the replacement for a damaged value in an index whose readers use only the keys. The
 * result is empty for other tables. */
static struct slice blank_value(struct arena *arena, const struct table *table)
{
	if (table == &directory_table)
		return row_encode_in(arena, &directory_row, &(struct directory){0});
	if (table == &delegated_to_table)
		return row_encode_in(arena, &delegation_row, &(struct delegation){0});
	if (table == &repository_day_table)
		return row_encode_in(arena, &repository_day_row, &(struct repository_day){0});
	return SLICE_NONE;
}

/* Returns the value to save for a damaged row, or nothing. A restore without a TOTP key would turn
 * two-step login off, so the backup gets a random key instead, which matches no user's codes. */
static struct slice replace_damaged(
	struct op *op, struct indexer *indexer, const struct table *table, struct slice key)
{
	const struct slice blank = blank_value(&op->arena, table);
	uint8_t secret[32];
	if (!blank.len)
		indexer_add_problem(
			indexer, arena_printf(&op->arena, "a row of %s is damaged", table->name));
	if (table != &totp_table || AT(key, 0) != TOTP_ROW_KEY)
		return blank;
	random_bytes(secret, sizeof(secret));
	return row_encode_in(
		&op->arena, &totp_key_row, &(struct totp_key){slice_of(secret, sizeof(secret))});
}

/* Returns the id of the content that the row refers to, or nil. */
static struct uuid content_of(
	struct op *op, const struct table *table, const struct engine_row *row)
{
	struct queue_envelope envelope;
	struct uuid id = {0};
	if (table == &repository_mail_table || table == &maildrop_message_table)
		uuid_from_slice(slice_from(row->key, 1), &id);
	else if (table == &queue_mail_table && AT(row->key, 0) == QUEUE_ENVELOPE &&
		 !row_decode(op, &queue_envelope_row, row->value, &envelope))
		id = envelope.content_id;
	return id;
}

/* Waits, and returns true if a failed read should be repeated. All tables are copied in one step of
 * the task, which an error would restart from the beginning. */
static bool wait_to_retry(struct op *op, const struct indexer *indexer, const struct error *err,
	unsigned *inout_tries)
{
	if (!err || !error_is_outage(err) || indexer->output->writer.has_failed ||
		++*inout_tries == TRIES)
		return false;
	clock_sleep_ns(PAUSE_NS);
	return !backup_keep_pace(op, &indexer->output->source, 0);
}

#define TRY_WITH_RETRIES(op, indexer, call)                               \
	do {                                                              \
		struct error *last_err;                                   \
		unsigned tries = 0;                                       \
		do                                                        \
			last_err = (call);                                \
		while (wait_to_retry((op), (indexer), last_err, &tries)); \
		TRY(last_err);                                            \
	} while (0)

/* Copies one page of a partition. `next` is the key to begin at, and is left empty after the last
 * page. A partition of a CAS table is read in one scan, so that its rows are consistent. */
static struct error *copy_page(struct op *op, struct indexer *indexer, const struct table *table,
	struct slice partition, struct buf *next)
{
	const struct backup_source *source = &indexer->output->source;
	const size_t limit = table->kind == TABLE_CAS ? SIZE_MAX : PAGE;
	struct image_content *contents = NULL;
	struct engine_rows found;
	size_t count = 0;
	TRY_WITH_RETRIES(op, indexer,
		engine_scan(mail_store_engine(source->mails), op, table, partition,
			buf_as_slice(next), SLICE_NONE, limit, false, READ_NORMAL, &found));
	for (const struct engine_row *row = found.rows; row != found.rows + found.count; row++) {
		const struct slice value = row->is_damaged
						   ? replace_damaged(op, indexer, table, row->key)
						   : row->value;
		if (row->is_damaged && !value.len)
			continue;
		TRY(indexer_add_row(op, indexer,
			&(struct mutation){
				table, partition, row->key, value, row->version, false}));
		struct uuid content = content_of(op, table, row);
		if (!uuid_is_nil(content))
			*ARENA_PUSH(&op->arena, contents, count) =
				(struct image_content){{content}, IMAGE_HELD};
	}
	next->len = 0;
	if (found.count == limit) {
		buf_append(next, found.rows[limit - 1].key);
		buf_u8(next, 0);
	}
	TRY_WITH_RETRIES(op, indexer, indexer_add_contents(op, indexer, contents, count));
	return backup_keep_pace(op, source, found.count / PAGE);
}

/* `after` is left empty after the last partition. */
static struct error *copy_partitions(struct op *op, struct indexer *indexer,
	const struct table *table, struct buf *after, struct buf *next)
{
	const struct backup_source *source = &indexer->output->source;
	struct slice *partitions;
	size_t count;
	TRY_WITH_RETRIES(op, indexer,
		engine_partitions(mail_store_engine(source->mails), op, table, buf_as_slice(after),
			PAGE, &partitions, &count));
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < count; i++)
		do
			TRY(op_release(
				op, mark, copy_page(op, indexer, table, partitions[i], next)));
		while (next->len);
	after->len = 0;
	if (count)
		buf_append(after, partitions[count - 1]);
	return backup_keep_pace(op, source, count);
}

static struct error *copy_table(struct op *op, struct indexer *indexer, const struct table *table)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct buf after = buf_heap(), next = buf_heap();
	struct error *err;
	do
		err = op_release(op, mark, copy_partitions(op, indexer, table, &after, &next));
	while (!err && after.len);
	buf_done(&after);
	buf_done(&next);
	return err ? op_wrap(op, err, "copy the table %s", table->name) : indexer_cut(op, indexer);
}

/* Copies the list of content stores that are no longer used. The rest of the store's record is left
 * out, because it applies only to this store and not to a restored one. */
static struct error *copy_released_stores(struct op *op, struct indexer *indexer)
{
	const struct slice partition =
		store_released_partition(op, mail_store_engine(indexer->output->source.mails));
	struct buf next = buf_in(&op->arena);
	do
		TRY(copy_page(op, indexer, &restore_mark_table, partition, &next));
	while (next.len);
	return indexer_cut(op, indexer);
}

struct error *tables_copy_before_accounts(struct op *op, struct indexer *indexer)
{
	size_t count;
	const struct table *const *tables = table_all(&count);
	if (!ID_IS_NIL(indexer->output->source.only)) {
		TRY(copy_table(op, indexer, &user_table));
		return copy_table(op, indexer, &retention_table);
	}
	TRY_WITH_RETRIES(op, indexer, image_await_outboxes(op, indexer->output->source.mails));
	for (size_t i = 0; i < ARRAY_SIZE(with_mail); i++)
		TRY(copy_table(op, indexer, with_mail[i]));
	for (size_t i = 0; i < count; i++)
		if (table_policy_of(tables[i]).backup == BACKUP_COPIED)
			TRY(copy_table(op, indexer, tables[i]));
	return copy_released_stores(op, indexer);
}

struct error *tables_copy_after_accounts(struct op *op, struct indexer *indexer)
{
	if (!ID_IS_NIL(indexer->output->source.only))
		return NULL;
	TRY(copy_table(op, indexer, &queue_mail_table));
	TRY(copy_table(op, indexer, &repository_mail_table));
	return copy_table(op, indexer, &repository_day_table);
}
