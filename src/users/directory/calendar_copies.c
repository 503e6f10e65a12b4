/* Stores each copy of a user's calendars as rows: its parts, and a row that lists the copy. */

#include "users/directory/calendar_copies.h"

#include "base/buf.h"
#include "base/clock.h"
#include "mail/store/account/legal_hold.h"
#include "storage/engine/rows.h"
#include "storage/schema/feature_level.h"

#define PART_BYTES 65536
#define LIST_MAX 1000
#define DELETE_PAGE 64

static struct slice copy_key(struct op *op, enum calendar_copy_kind kind, uint64_t saved_us)
{
	struct buf key = buf_in(&op->arena);
	buf_u8(&key, (uint8_t)kind);
	buf_u64(&key, saved_us);
	return buf_as_slice(&key);
}

static struct slice part_key(struct op *op, uint64_t saved_us, uint64_t start)
{
	struct buf key = buf_in(&op->arena);
	buf_append(&key, copy_key(op, CALENDAR_COPY_PART, saved_us));
	buf_u64(&key, start);
	return buf_as_slice(&key);
}

struct error *calendar_copies_list(struct op *op, struct mail_store *store,
	struct account_id account, struct calendar_copies *ret_copies)
{
	struct engine *engine = mail_store_engine(store);
	struct calendar_copies copies = {0};
	struct calendar_erased erased;
	struct engine_rows rows;
	TRY(rows_get(engine, op, &calendar_copy_table, ID_SLICE(account),
		key_kind_row(&op->arena, CALENDAR_ERASED), &calendar_erased_row, &copies.is_erased,
		&erased));
	TRY(engine_scan(engine, op, &calendar_copy_table, ID_SLICE(account),
		copy_key(op, CALENDAR_COPY, 0), copy_key(op, CALENDAR_COPY, INT64_MAX), LIST_MAX,
		true, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++)
		TRY(row_decode(op, &calendar_copy_row, rows.rows[i].value,
			ARENA_PUSH(&op->arena, copies.items, copies.count)));
	*ret_copies = copies;
	return NULL;
}

struct error *calendar_copy_read(struct op *op, struct mail_store *store, struct account_id account,
	struct calendar_copy copy, struct slice *ret_content)
{
	struct buf content = buf_in(&op->arena);
	while (content.len < copy.size_bytes) {
		struct calendar_copy_part part;
		bool found;
		TRY(rows_get(mail_store_engine(store), op, &calendar_copy_table, ID_SLICE(account),
			part_key(op, copy.saved_us, content.len), &calendar_copy_part_row, &found,
			&part));
		if (!found || !part.bytes.len)
			return op_fail(op, ERR_CORRUPT, "a part of the calendar copy is missing");
		buf_append(&content, part.bytes);
	}
	*ret_content = buf_as_slice(&content);
	return NULL;
}

/* The parts are deleted last, so that every listed copy is complete. This also deletes the parts
 * that a failed write has left. */
static struct error *delete_older(
	struct op *op, struct engine *engine, struct account_id account, uint64_t than_us)
{
	for (enum calendar_copy_kind kind = CALENDAR_COPY; kind <= CALENDAR_COPY_PART; kind++) {
		struct engine_rows rows;
		do {
			TRY(engine_scan(engine, op, &calendar_copy_table, ID_SLICE(account),
				copy_key(op, kind, 0), copy_key(op, kind, than_us), DELETE_PAGE,
				false, READ_NORMAL, &rows));
			if (rows.count)
				TRY(rows_delete(engine, op, &calendar_copy_table, ID_SLICE(account),
					rows.rows, rows.count));
		} while (rows.count == DELETE_PAGE);
	}
	return NULL;
}

struct error *calendar_copy_add(
	struct op *op, struct mail_store *store, struct account_id account, struct slice content)
{
	struct engine *engine = mail_store_engine(store);
	struct calendar_copies earlier;
	bool is_held;
	if (!features_allow(FEATURE_LEVEL_9))
		return op_fail(op, ERR_INVALID, "calendar copies require feature level 9");
	TRY(calendar_copies_list(op, store, account, &earlier));
	if (earlier.is_erased)
		return op_fail(op, ERR_NOT_FOUND, "the account is erased");
	TRY(account_is_on_hold(op, store, account, &is_held));

	const struct calendar_copy copy = {
		rows_version_above(earlier.count ? earlier.items[0].saved_us : 0), content.len};
	for (size_t at = 0; at < content.len; at += PART_BYTES) {
		const struct calendar_copy_part part = {
			copy.saved_us, slice_range(content, at, at + PART_BYTES)};
		TRY(rows_put(engine, op, &calendar_copy_table, ID_SLICE(account),
			part_key(op, copy.saved_us, at), &calendar_copy_part_row, &part,
			copy.saved_us));
	}
	TRY(rows_put(engine, op, &calendar_copy_table, ID_SLICE(account),
		copy_key(op, CALENDAR_COPY, copy.saved_us), &calendar_copy_row, &copy,
		copy.saved_us));
	if (is_held || earlier.count < CALENDAR_COPIES_KEPT)
		return NULL;

	struct error *err =
		delete_older(op, engine, account, earlier.items[CALENDAR_COPIES_KEPT - 2].saved_us);
	return err ? op_fail(op, ERR_UNCERTAIN, "the copy is saved, but older ones remain: %s",
			     error_chain(&op->arena, err))
		   : NULL;
}

struct error *calendar_copies_erase(
	struct op *op, struct mail_store *store, struct account_id account)
{
	struct engine *engine = mail_store_engine(store);
	const struct slice mark = key_kind_row(&op->arena, CALENDAR_ERASED);
	const struct calendar_erased erased = {clock_realtime_us()};
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &calendar_copy_table, ID_SLICE(account),
		copy_key(op, CALENDAR_COPY, 0), mark, 1, false, READ_NORMAL, &rows));
	if (!rows.count)
		return NULL;
	TRY(rows_put(engine, op, &calendar_copy_table, ID_SLICE(account), mark,
		&calendar_erased_row, &erased, erased.erased_us));
	return delete_older(op, engine, account, INT64_MAX);
}
