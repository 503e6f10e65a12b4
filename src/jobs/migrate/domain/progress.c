/* Stores each user's progress and findings. A new import overwrites the rows of the last, so it
 * leaves no tombstones. */

#include "jobs/migrate/domain/private.h"
#include "storage/engine/rows.h"

#define ROWS_AT_ONCE 100
#define REASON_MAX 1000

static struct slice state_key(void)
{
	static const uint8_t key = IMPORT_PROGRESS_STATE;
	return slice_of(&key, sizeof(key));
}

static struct slice finding_key(struct arena *arena, uint32_t number)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, IMPORT_PROGRESS_FINDING);
	buf_u32(&key, number);
	return buf_as_slice(&key);
}

/* Returns a version above that of the stored row, which may come from a node with a faster
 * clock. */
static struct error *next_version(
	struct op *op, struct engine *engine, struct account_id account, uint64_t *ret_version)
{
	struct engine_row row;
	bool is_found;
	TRY(engine_get(engine, op, &import_progress_table, ID_SLICE(account), state_key(),
		READ_NORMAL, &is_found, &row));
	*ret_version = rows_version_above(is_found ? row.version : 0);
	return NULL;
}

static void add_row(struct op *op, struct mutations *list, struct account_id account,
	struct slice key, const struct row_type *type, const void *row, uint64_t version)
{
	mutations_put(list, &import_progress_table, arena_dup(&op->arena, ID_SLICE(account)), key,
		row_encode_in(&op->arena, type, row), version);
}

struct error *user_progress_begin(struct op *op, struct engine *engine, struct uuid run,
	struct slice host, const struct chosen_user *users, size_t count)
{
	for (size_t at = 0; at < count; at += ROWS_AT_ONCE) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct mutations list = {.arena = &op->arena};
		for (size_t i = at; i < MIN_OF(at + ROWS_AT_ONCE, count); i++) {
			uint64_t version;
			TRY(next_version(op, engine, users[i].account, &version));
			add_row(op, &list, users[i].account, state_key(), &import_progress_row,
				&(struct import_progress){run, users[i].old_name, .host = host},
				version);
		}
		TRY(op_release(
			op, mark, engine_write(engine, op, list.items, list.count, DURABLE)));
	}
	return NULL;
}

struct error *user_progress_get(struct op *op, struct engine *engine, struct account_id account,
	bool *ret_found, struct user_progress *ret_progress)
{
	*ret_progress = (struct user_progress){0};
	TRY(rows_get(engine, op, &import_progress_table, ID_SLICE(account), state_key(),
		&import_progress_row, ret_found, &ret_progress->row));
	if (ret_progress->row.state > USER_SKIPPED)
		return op_fail(op, ERR_CORRUPT, "an import's progress has an unknown state");
	struct reader counts = reader_of(ret_progress->row.counts);
	for (size_t i = 0; i < IMPORT_COUNTS && counts.rest.len; i++)
		ret_progress->counts[i] = reader_varint(&counts);
	return NULL;
}

/* The findings are written first, so that the progress never counts a finding that is not
 * stored. */
struct error *user_progress_put(struct op *op, struct engine *engine, struct account_id account,
	struct user_progress *progress, const struct import_finding *findings, size_t count)
{
	struct buf counts = buf_in(&op->arena);
	struct mutations list;
	uint64_t version;
	TRY(next_version(op, engine, account, &version));
	for (size_t at = 0; at < count; at += ROWS_AT_ONCE) {
		list = (struct mutations){.arena = &op->arena};
		for (size_t i = at; i < MIN_OF(at + ROWS_AT_ONCE, count); i++) {
			const struct import_finding *one = &findings[i];
			const struct import_progress_finding row = {(uint8_t)one->what, one->folder,
				one->uid, one->date_us,
				slice_truncate_utf8(one->reason, REASON_MAX)};
			add_row(op, &list, account,
				finding_key(&op->arena, progress->row.finding_count++),
				&import_progress_finding_row, &row, version);
		}
		TRY(engine_write(engine, op, list.items, list.count, DURABLE));
	}

	for (size_t i = 0; i < IMPORT_COUNTS; i++)
		buf_varint(&counts, progress->counts[i]);
	progress->row.counts = buf_as_slice(&counts);
	list = (struct mutations){.arena = &op->arena};
	add_row(op, &list, account, state_key(), &import_progress_row, &progress->row, version);
	return engine_write(engine, op, list.items, list.count, DURABLE);
}

struct error *user_progress_skip(struct op *op, struct engine *engine, struct account_id account)
{
	struct user_progress before;
	bool is_found;
	TRY(user_progress_get(op, engine, account, &is_found, &before));
	/* The earlier report is kept if it lists messages that failed, because they are still
	 * missing. */
	if (before.counts[IMPORT_MESSAGES] && before.counts[IMPORT_FAILED])
		return NULL;

	struct user_progress skipped = {.row = {.old_name = before.row.old_name,
						.state = USER_SKIPPED,
						.host = before.row.host}};
	return user_progress_put(op, engine, account, &skipped, NULL, 0);
}

struct error *user_progress_forget(struct op *op, struct engine *engine, struct account_id account)
{
	struct user_progress before;
	bool is_found;
	TRY(user_progress_get(op, engine, account, &is_found, &before));
	return is_found
		       ? user_progress_put(op, engine, account, &(struct user_progress){0}, NULL, 0)
		       : NULL;
}

struct error *user_progress_findings(struct op *op, struct engine *engine,
	struct account_id account, uint32_t first, size_t count,
	struct import_finding **ret_findings)
{
	struct engine_rows rows = {0};
	if (count)
		TRY(engine_scan(engine, op, &import_progress_table, ID_SLICE(account),
			finding_key(&op->arena, first), SLICE_NONE, count, false, READ_NORMAL,
			&rows));
	if (rows.count != count)
		return op_fail(op, ERR_CORRUPT, "some findings of the import are missing");

	*ret_findings = ARENA_ARRAY(&op->arena, struct import_finding, count + 1);
	for (size_t i = 0; i < count; i++) {
		struct import_progress_finding row;
		TRY(row_decode(op, &import_progress_finding_row, rows.rows[i].value, &row));
		(*ret_findings)[i] = (struct import_finding){
			(enum import_count)row.what, row.folder, row.uid, row.date_us, row.reason};
	}
	return NULL;
}
