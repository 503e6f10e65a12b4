/* Replaces a head that does not fit its log and its message rows. It bypasses the commit point,
 * which refuses such an account. */

#include "mail/repair/accept_loss.h"

#include "base/clock.h"
#include "base/world.h"
#include "storage/commit/homes.h"
#include "storage/commit/pins.h"
#include "storage/engine/sites.h"
#include "mail/model/projections.h"
#include "mail/repair/internal.h"
#include "mail/store/messages/by_date.h"
#include "mail/model/uid_gaps.h"

#define LOG_PAGE BATCH_LIMIT(200)

struct work {
	struct rebuild *r;
	struct engine *engine;
	struct account_id generation;
	struct slice partition;
	struct engine_rows rows; /* the head's rows, merged from all replicas */
	struct account_static state;
	struct uid_set periods; /* the date listing's periods, in an arena of their own */
	struct hash_map paths;  /* the paths of the live folders processed so far */
	struct mutations changes;
	uint64_t modseq; /* the MODSEQ of the rebuilt head */
};

/* ---- The log ---- */

/* Moves the head's log rows to account_log. It writes the same rows as a trim would. */
static struct error *save_tail(struct op *op, struct work *w)
{
	struct mutations copies = {.arena = &op->arena};
	for (const struct engine_row *row = w->rows.rows + 1; row < w->rows.rows + w->rows.count;
		row++) {
		struct reader key = reader_of(row->key);
		if (reader_u8(&key) != ACCOUNT_LOG)
			continue;
		uint64_t modseq = reader_u64(&key);
		if (!row->is_damaged && modseq > w->state.trimmed)
			mutations_put(&copies, &account_log_table,
				key_log_segment(&op->arena, w->generation, w->state.segment),
				key_u64_row(&op->arena, modseq), row->value, modseq);
		mutations_delete(&w->changes, &account_table, w->partition, row->key, 0);
	}
	return engine_write(w->engine, op, copies.items, copies.count, DURABLE_EVERYWHERE);
}

/* For log rows that were applied before, only the message rows are written again. The counts depend
 * on them, and the ordinary repair restores the rest. */
static struct error *apply_page(
	struct op *op, struct work *w, const struct log_row *log, size_t count)
{
	struct row_changes changes;
	size_t kept = 0;
	row_changes_init(&changes, &op->arena);
	struct mutations rows = {.arena = &op->arena};
	for (size_t i = 0; i < count; i++)
		TRY(derive_projections(op, w->r->account, &log[i], &changes));
	TRY(projection_rows(op, w->engine, &changes, &rows));
	for (size_t i = 0; i < rows.count; i++)
		if (rows.items[i].table == &mailbox_message_table ||
			rows.items[i].version > w->state.applied)
			rows.items[kept++] = rows.items[i];
	TRY(engine_write(w->engine, op, rows.items, kept, DURABLE_EVERYWHERE));
	return repair_keep_pace(op, w->r->pace, kept);
}

static struct error *apply_log(struct op *op, struct work *w)
{
	struct log_walk log;
	TRY(commit_read_local_log(
		op, w->r->store->commit, w->generation, 0, w->state.segment + 1, 0, &log));
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t at = 0; at < log.count; at += LOG_PAGE)
		TRY(op_release(op, mark,
			apply_page(op, w, log.rows + at, MIN_OF(log.count - at, LOG_PAGE))));
	w->r->may_have_strays |= log.count && log.rows[log.count - 1].modseq > w->state.modseq;
	return NULL;
}

/* ---- The folders ---- */

static struct error *count_bucket(struct op *op, struct work *w, struct mailbox_id id, uint32_t uid,
	struct account_mailbox *folder, bool *ret_is_empty)
{
	struct engine_rows rows;
	TRY(engine_scan(w->engine, op, &mailbox_message_table,
		key_message_bucket(&op->arena, id, uid), SLICE_NONE, SLICE_NONE, SIZE_MAX, false,
		READ_NORMAL, &rows));
	*ret_is_empty = !rows.count;
	for (const struct engine_row *row = rows.rows; row < rows.rows + rows.count; row++) {
		struct mailbox_message message;
		struct reader key = reader_of(slice_from(row->key, 1));
		if (engine_skip_damaged(op, &mailbox_message_table,
			    row_decode(op, &mailbox_message_row, row->value, &message)))
			continue;
		uint32_t next = reader_u32(&key) + 1;
		/* The row's UID lies in a gap that a renewal of UIDVALIDITY skipped, because the
		 * head was older than the rows. So the gaps are wrong. */
		if (uid_after_gaps(folder->uid_gaps, next - 1) >= next) {
			folder->uid_gaps = SLICE_NONE;
			w->r->may_have_strays = true;
		}
		w->r->may_have_strays |= next > folder->uidnext;
		folder->uidnext = MAX_OF(folder->uidnext, next);
		count_message(folder, message.flags, message.size, +1);
		uid_set_add(&w->periods, date_period(message.internal_date_us));
		hash_map_put(&w->r->messages, uuid_as_slice(&message.message_id), w);
	}
	return repair_keep_pace(op, w->r->pace, rows.count);
}

static void report_folder(
	struct op *op, struct rebuild *r, const struct account_mailbox *folder, uint32_t counted)
{
	r->report->messages += folder->messages;
	if (folder->acl.len)
		ADD_FINDING(op, r->report,
			SLICE_FMT " is shared; check its ACL, because a revocation may be lost",
			SLICE_ARG(folder->path));
	if (folder->messages == counted)
		return;
	r->may_have_strays = true;
	r->report->missing += counted - MIN_OF(counted, folder->messages);
	ADD_FINDING(op, r->report, SLICE_FMT " had %u messages, and now has %u",
		SLICE_ARG(folder->path), counted, folder->messages);
}

/* Two histories of the account may each have created a folder of this name. */
static void make_path_unique(struct op *op, struct work *w, struct account_mailbox *folder)
{
	const struct slice path = folder->path;
	for (unsigned number = 2; hash_map_find(&w->paths, folder->path); number++)
		folder->path = slice_printf(&op->arena, SLICE_FMT " (%u)", SLICE_ARG(path), number);
	hash_map_put(&w->paths, folder->path, w);
	if (folder->path.len != path.len)
		ADD_FINDING(op, w->r->report,
			"two folders had one name; the newer is now " SLICE_FMT,
			SLICE_ARG(folder->path));
}

static uint64_t next_bucket(const struct account_mailbox *folder, uint64_t first_uid)
{
	const uint64_t size = 1 << MAILBOX_MESSAGE_BUCKET_BITS;
	return uid_after_gaps(folder->uid_gaps, first_uid + size) / size * size;
}

/* Rows may be newer than the head, and so lie beyond its UIDNEXT. */
static struct error *count_folder(struct op *op, struct work *w, const struct engine_row *row)
{
	struct account_mailbox folder;
	struct mailbox_id id;
	bool is_empty = false;
	TRY(row_decode(op, &account_mailbox_row, row->value, &folder));
	if (!uuid_from_slice(slice_from(row->key, 1), &id.uuid))
		return op_fail(
			op, ERR_CORRUPT, "a mailbox row has a key of %zu bytes", row->key.len);
	uint32_t counted = folder.messages;
	folder.messages = folder.unseen = folder.deleted = 0;
	folder.bytes = folder.deleted_bytes = 0;
	folder.highest_modseq = w->modseq;
	struct arena_mark mark = arena_mark(&op->arena);
	for (uint64_t uid = 0; uid <= UINT32_MAX && (uid <= folder.uidnext || !is_empty);
		uid = next_bucket(&folder, uid))
		TRY(op_release(
			op, mark, count_bucket(op, w, id, (uint32_t)uid, &folder, &is_empty)));
	if (!folder.deleted_modseq) {
		w->state.used_bytes += folder.bytes;
		w->state.used_count += folder.messages;
		make_path_unique(op, w, &folder);
		report_folder(op, w->r, &folder, counted);
	}
	mutations_put(&w->changes, &account_table, w->partition, row->key,
		row_encode_in(&op->arena, &account_mailbox_row, &folder), 0);
	return NULL;
}

static void drop_damaged_row(struct op *op, struct work *w, const struct engine_row *row)
{
	const uint8_t kind = (uint8_t)AT(row->key, 0);
	mutations_delete(&w->changes, &account_table, w->partition, row->key, 0);
	ADD_FINDING(op, w->r->report, "a damaged %s is dropped",
		kind == ACCOUNT_SUBSCRIPTION ? "subscription"
		: kind == ACCOUNT_INTENT
			? "unfinished change, such as a redirect,"
			: "annotation, which may be the Sieve scripts or identities,");
}

/* Every row is written, because some may have been on one replica only. */
static struct error *rewrite_rows(struct op *op, struct work *w)
{
	struct buf periods = buf_in(&op->arena);
	w->state.used_bytes = w->state.used_count = 0;
	for (const struct engine_row *row = w->rows.rows + 1; row < w->rows.rows + w->rows.count;
		row++) {
		if (AT(row->key, 0) == ACCOUNT_MAILBOX)
			TRY(count_folder(op, w, row));
		else if (AT(row->key, 0) != ACCOUNT_LOG && row->is_damaged)
			drop_damaged_row(op, w, row);
		else if (AT(row->key, 0) != ACCOUNT_LOG)
			mutations_put(
				&w->changes, &account_table, w->partition, row->key, row->value, 0);
	}
	uid_set_encode(&w->periods, &periods);
	w->state.date_periods = buf_as_slice(&periods);
	return NULL;
}

/* ---- The head ---- */

/* The first row of the new log links to a previous row that never existed. So everything that was
 * derived from the old log, such as a cached mailbox, a search index or a JMAP state, finds a gap
 * and starts again. */
static struct error *replace_head(struct op *op, struct work *w, struct slice expected)
{
	struct arena *arena = &op->arena;
	const struct account_log first = {.operation_id = uuid_random(), .previous = w->modseq - 1};
	struct slice current;
	w->state.modseq = w->state.applied = w->modseq;
	w->state.trimmed = w->state.mapped = first.previous;
	w->state.checkpoint = 0;
	mutations_put(&w->changes, &account_table, w->partition, key_account_log(arena, w->modseq),
		row_encode_in(arena, &account_log_row, &first), 0);
	mutations_put(&w->changes, &account_table, w->partition, SLICE_NONE,
		row_encode_in(arena, &account_static_row, &w->state), 0);
	const struct cas cas = {.table = &account_table,
		.partition = w->partition,
		.expected = expected,
		.mutations = w->changes.items,
		.mutation_count = w->changes.count};
	struct error *err = engine_cas(w->engine, op, &cas, &current);
	commit_forget_heads(w->r->store->commit);
	if (err && err->kind == ERR_CONFLICT)
		return op_fail(op, ERR_INVALID,
			"the account was changed meanwhile; run the command again");
	return err;
}

static struct error *locate(struct op *op, struct work *w)
{
	struct account_homes homes = {0};
	if (sites_are_several(w->engine->sites))
		TRY(homes_read(op, w->engine, w->r->account, READ_NORMAL, &homes));
	const struct epoch epoch = homes.live ? homes.live->last : (struct epoch){0};
	if (homes.live && (epoch.site != sites_local(w->engine->sites) ||
				  !homes_are_settled(w->engine->sites, &homes)))
		return op_fail(op, ERR_INVALID,
			"the account is not at home here, or has mail to merge; see holdfastctl dc "
			"status");
	w->generation = generation_id(w->r->account, epoch.generation);
	w->partition = key_epoch(&op->arena, w->r->account, epoch);
	return NULL;
}

static struct error *run(struct op *op, struct work *w)
{
	struct engine_row decided;
	bool found;
	TRY(locate(op, w));
	TRY(engine_get(w->engine, op, &account_table, w->partition, SLICE_NONE, READ_SERIAL, &found,
		&decided));
	TRY(engine_scan(w->engine, op, &account_table, w->partition, SLICE_NONE, SLICE_NONE,
		SIZE_MAX, false, READ_NORMAL, &w->rows));
	if (!w->rows.count || w->rows.rows->key.len)
		return op_fail(op, ERR_CORRUPT,
			"the account's head is lost; only a backup can restore it");
	TRY(row_decode(op, &account_static_row, w->rows.rows->value, &w->state));
	/* The new MODSEQ must be above those of the lost commits. If the account's MODSEQ is ahead
	 * of the clock, each of them added only 1. */
	const uint64_t now_us = clock_realtime_us();
	w->modseq = now_us >= w->state.modseq + 2 ? now_us : w->state.modseq + US_PER_S;
	TRY(save_tail(op, w));
	struct arena_mark mark = arena_mark(&op->arena);
	TRY(op_release(op, mark, apply_log(op, w)));
	TRY(rewrite_rows(op, w));
	return replace_head(op, w, found ? decided.value : SLICE_NONE);
}

struct error *rebuild_head(struct op *op, struct rebuild *rebuild)
{
	struct work w = {.r = rebuild, .engine = rebuild->store->engine};
	struct arena periods = {0};
	uid_set_init(&w.periods, &periods);
	w.changes = (struct mutations){.arena = &op->arena};
	struct error *err = run(op, &w);
	hash_map_done(&w.paths);
	arena_done(&periods);
	return err;
}
