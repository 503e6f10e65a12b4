/* Verifies one mailbox's message rows, map and counters against each other. The counters are in the
 * head, and are authoritative. Of the rows and the map, the one that matches the counters is right;
 * if both have a message, the newer entry wins. So a resurrected or stale row can be repaired even
 * after its log has expired. If neither matches, the damage is reported. */

#include "mail/snapshot/map.h"
#include "mail/store/internal.h"

#include "base/log.h"
#include "base/metric.h"
#include "mail/repair/internal.h"
#include "base/parallel.h"
#include "base/suspects.h"
#include "mail/store/content/read_ahead.h"

METRIC_COUNTER(drift, "drift_total", "Counts that differed from the rows; any such count is a bug");
METRIC_COUNTER(lost, "rows_lost_total", "Messages whose row could not be recovered");

/* The limit on passes. Another pass is needed if the mailbox changed while it was read, or was
 * repaired. */
#define ATTEMPTS 5

struct mailbox_repair {
	struct mail_store *store;
	struct account_id account;
	struct mailbox_status mailbox;
	const struct repair_scope *scope;
	struct account_repair_report *report;
	bool content_is_checked;      /* content is checked in the first pass only */
	bool writes;                  /* an earlier pass found something to repair */
	uint64_t as_of;               /* the version at which repairs are written */
	struct snapshot_builder rows; /* the mailbox according to its rows */
	uint32_t count;
	uint64_t bytes;
};

/* Intact content may still be the wrong content, so this compares it with the summary's digest. */
static struct error *read_and_compare(
	struct op *op, struct mailbox_repair *s, const struct message *message)
{
	struct slice bytes;
	bool found;
	struct message_summary_columns summary;
	uint8_t digest[SHA256_SIZE];
	TRY(message_content(op, s->store, message, 0, UINT64_MAX, &bytes));
	TRY(summary_find(op, s->store, message, &found, &summary));
	sha256_of(bytes, digest);
	if (!found || slice_equal(summary.sha256, slice_of(digest, SHA256_SIZE)))
		return NULL;
	return op_fail(op, ERR_CORRUPT, "the content differs from what was received");
}

static struct error *check_content(
	struct op *op, struct mailbox_repair *s, const struct message *message)
{
	OP_MODE(op, bypasses_cache, true);
	struct error *err = read_and_compare(op, s, message);
	if (suspect_refusal(err)) {
		__atomic_fetch_add(&s->report->set_aside, 1, __ATOMIC_RELAXED);
		return NULL;
	}
	if (err && err->kind != ERR_NOT_FOUND && err->kind != ERR_CORRUPT)
		return err;
	if (!err)
		return NULL;
	__atomic_fetch_add(&s->report->content_lost, 1, __ATOMIC_RELAXED);
	log_error(op, "content-lost", FIELD_ID("message", op, message->id.uuid),
		FIELD_ERROR(op, err));
	return NULL;
}

/* Work without a rate limit, such as a restore, reads small messages from a remote store in
 * parallel. */
static bool is_read_in_parallel(const struct mailbox_repair *s, const struct message *message)
{
	return !s->scope->pace && s->store->blobs->is_outside_engine && message->size <= MIB(1);
}

struct content_page {
	struct mailbox_repair *repair;
	const struct message **messages;
	size_t count;
};

static struct error *check_content_at(struct op *op, void *context, size_t index)
{
	const struct content_page *page = context;
	return check_content(op, page->repair, page->messages[index]);
}

static struct error *take_rows(
	struct op *op, void *context, const struct message *messages, size_t count)
{
	struct mailbox_repair *s = context;
	struct content_page page = {s};
	TRY(repair_keep_pace(op, s->scope, count));
	READ_AHEAD(ahead, s->store, AHEAD_FOR_JOB);
	read_ahead_add(&ahead, messages, s->scope->pace ? count : 0);
	for (size_t i = 0; i < count; i++) {
		builder_put(&s->rows, messages[i].uid, messages[i].flags, &messages[i].keywords,
			messages[i].modseq);
		s->bytes += messages[i].size;
		s->count++;
		if (s->scope->parts & REPAIR_CONTENT && !s->content_is_checked) {
			if (is_read_in_parallel(s, &messages[i])) {
				*ARENA_PUSH(&op->arena, page.messages, page.count) = &messages[i];
				continue;
			}
			struct arena_mark mark = arena_mark(&op->arena);
			TRY(check_content(op, s, &messages[i]));
			arena_release(&op->arena, mark);
		}
	}
	return parallel_each_wide(op, page.count, check_content_at, &page);
}

static bool same_message(const struct snapshot *a, const struct snapshot *b, uint32_t position)
{
	struct snapshot_message x = snapshot_at(a, position);
	struct snapshot_message y = snapshot_at(b, position);
	return x.uid == y.uid && x.flags == y.flags && x.modseq == y.modseq &&
	       keyword_set_equal(snapshot_keywords(a, &x), snapshot_keywords(b, &y));
}

static bool same_messages(const struct snapshot *a, const struct snapshot *b)
{
	if (snapshot_count(a) != snapshot_count(b))
		return false;
	for (uint32_t i = 0; i < snapshot_count(a); i++)
		if (!same_message(a, b, i))
			return false;
	return true;
}

static bool matches_counts(const struct mailbox_status *mailbox, const struct snapshot *messages)
{
	return snapshot_count(messages) == mailbox->messages &&
	       snapshot_count_flags(messages, 0, FLAG_SEEN) == mailbox->unseen &&
	       snapshot_count_flags(messages, FLAG_DELETED, 0) == mailbox->deleted;
}

struct error *map_matches_counts(struct op *op, struct mail_store *store, struct account_id account,
	const struct mailbox_status *mailbox, bool *ret_fits)
{
	struct snapshot *map;
	struct error *err = snapshot_of_map(op, store, account, mailbox->id, &map);
	*ret_fits = err && err->kind == ERR_NOT_FOUND;
	if (err)
		return *ret_fits || err->kind == ERR_CORRUPT ? NULL : err;
	*ret_fits = map->highest_modseq != mailbox->highest_modseq || matches_counts(mailbox, map);
	snapshot_unref(map);
	return NULL;
}

/* ---- Repairing the map from the rows ---- */

/* Deletes chunks with an invalid key, or for UIDs that the mailbox has never assigned. */
static struct error *drop_stray_chunks(struct op *op, struct mailbox_repair *s, uint32_t last,
	uint64_t as_of, struct mutations *out)
{
	struct engine_rows rows;
	struct slice partition = key_id(&op->arena, s->mailbox.id.uuid);
	TRY(engine_scan(s->store->engine, op, &mailbox_map_table, partition, SLICE_NONE, SLICE_NONE,
		SIZE_MAX, false, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		struct reader key = reader_of(slice_from(rows.rows[i].key, 1));
		uint32_t chunk = reader_u32(&key);
		if (!reader_is_complete(&key) || chunk > last)
			mutations_delete(
				out, &mailbox_map_table, partition, rows.rows[i].key, as_of);
	}
	return NULL;
}

/* Rewrites every chunk, at the version `rows->as_of`. */
static struct error *rewrite_map(
	struct op *op, struct mailbox_repair *s, const struct snapshot *rows)
{
	struct snapshot_builder builder;
	struct mutations out = {.arena = &op->arena};
	uint32_t last = (s->mailbox.uidnext - 1) >> MAILBOX_MAP_CHUNK_BITS;
	TRY(drop_stray_chunks(op, s, last, rows->as_of, &out));
	builder_begin(&builder, rows);
	for (uint32_t chunk = 0; chunk <= last; chunk++) {
		struct mailbox_map row = {
			.as_of = rows->as_of, .chunk = map_encode_chunk(op, &builder, chunk)};
		mutations_put(&out, &mailbox_map_table, key_id(&op->arena, s->mailbox.id.uuid),
			key_u32_row(&op->arena, chunk),
			row_encode_in(&op->arena, &mailbox_map_row, &row), rows->as_of);
	}
	builder_drop(&builder);
	s->report->maps_fixed++;
	return engine_write(s->store->engine, op, out.items, out.count, DURABLE);
}

/* ---- Repairing the rows from the map ---- */

struct row_repair {
	struct mailbox_repair *mailbox_repair;
	const struct snapshot *map;
	struct mutations out; /* the writes for the current page */
	struct uid_set strays;
	uint64_t known_bytes; /* total size of the messages that the map has too */
	uint64_t known;
	uint64_t stale;
};

/* Updates a row from the map, which has a later change of the message. */
static void repair_row(struct op *op, struct row_repair *m, const struct message *message,
	const struct snapshot_message *right)
{
	const struct mailbox_repair *s = m->mailbox_repair;
	struct message corrected = *message;
	struct mailbox_message row;
	corrected.flags = right->flags;
	corrected.keywords = *snapshot_keywords(m->map, right);
	corrected.modseq = right->modseq;
	message_to_row(&op->arena, &corrected, &row);
	mutations_put(&m->out, &mailbox_message_table,
		key_message_bucket(&op->arena, s->mailbox.id, message->uid),
		key_u32_row(&op->arena, message->uid),
		row_encode_in(&op->arena, &mailbox_message_row, &row), s->as_of);
	m->stale++;
}

static struct error *repair_page(
	struct op *op, void *context, const struct message *messages, size_t count)
{
	struct row_repair *m = context;
	TRY(repair_keep_pace(op, m->mailbox_repair->scope, count));
	m->out = (struct mutations){.arena = &op->arena};
	for (size_t i = 0; i < count; i++) {
		uint32_t position;
		struct snapshot_message right;
		if (!snapshot_find(m->map, messages[i].uid, &position, &right)) {
			uid_set_add(&m->strays, messages[i].uid);
			continue;
		}
		m->known++;
		m->known_bytes += messages[i].size;
		if (right.modseq > messages[i].modseq)
			repair_row(op, m, &messages[i], &right);
	}
	return engine_write(
		m->mailbox_repair->store->engine, op, m->out.items, m->out.count, DURABLE);
}

/* Deletes rows that the map lacks. The caller has checked that the other rows match the mailbox's
 * message and byte counts exactly. */
static struct error *remove_strays(
	struct op *op, struct mailbox_repair *s, const struct row_repair *m)
{
	struct mutations out = {.arena = &op->arena};
	for (size_t i = 0; i < m->strays.count; i++)
		for (uint64_t uid = m->strays.ranges[i].first; uid <= m->strays.ranges[i].last;
			uid++)
			mutations_delete(&out, &mailbox_message_table,
				key_message_bucket(&op->arena, s->mailbox.id, (uint32_t)uid),
				key_u32_row(&op->arena, (uint32_t)uid), s->as_of);
	TRY(engine_write(s->store->engine, op, out.items, out.count, DURABLE));
	s->report->rows.orphaned += out.count;
	s->report->rows.fixed += out.count;
	return NULL;
}

static struct error *repair_rows(
	struct op *op, struct mailbox_repair *s, const struct snapshot *map, bool *ret_mended)
{
	struct row_repair m = {.mailbox_repair = s, .map = map};
	struct arena strays = {0}; /* separate, because each page releases the operation's arena */
	uid_set_init(&m.strays, &strays);
	struct error *err = walk_messages(op, s->store, s->account, &s->mailbox, repair_page, &m);
	bool removes = !uid_set_is_empty(&m.strays) && m.known == s->mailbox.messages &&
		       m.known_bytes == s->mailbox.bytes;
	if (!err && removes)
		err = remove_strays(op, s, &m);
	arena_done(&strays);
	s->report->rows.stale += m.stale;
	s->report->rows.fixed += m.stale;
	*ret_mended = m.stale || (!err && removes);
	return err;
}

/* ---- Comparing ---- */

static void count_lost(struct op *op, struct mailbox_repair *s, const struct snapshot *map,
	const struct snapshot *rows)
{
	struct snapshot_difference difference;
	snapshot_diff(&op->arena, map, rows, &difference);
	uint64_t gone = uid_set_size(&difference.expunged);
	if (!gone)
		return;
	s->report->rows_lost += gone;
	metric_add(&lost, (int64_t)gone);
	struct buf uids = buf_in(&op->arena);
	uid_set_print(&difference.expunged, &uids);
	log_error(op, "message-rows-lost", FIELD_SLICE("mailbox", s->mailbox.path),
		FIELD_SLICE("uids", buf_as_slice(&uids)));
}

static bool rows_are_older(const struct snapshot *map, const struct snapshot *rows)
{
	uint32_t position;
	struct snapshot_message row;
	for (uint32_t i = 0; i < snapshot_count(map); i++) {
		struct snapshot_message known = snapshot_at(map, i);
		if (snapshot_find(rows, known.uid, &position, &row) && row.modseq < known.modseq)
			return true;
	}
	return false;
}

/* Sets *ret_again if another pass is needed: the mailbox has changed, a repair must first get a
 * version, or rows were repaired. */
static struct error *compare_map(struct op *op, struct mailbox_repair *s, struct snapshot *rows,
	bool rows_fit, bool *ret_again)
{
	struct snapshot *map = NULL;
	struct error *err = snapshot_of_map(op, s->store, s->account, s->mailbox.id, &map);
	bool is_readable = !err;
	if (err && err->kind != ERR_CORRUPT)
		return err;
	err = NULL;
	*ret_again = is_readable && map->highest_modseq > s->mailbox.highest_modseq;
	if (*ret_again || (is_readable && rows_fit && same_messages(map, rows))) {
		snapshot_unref(map);
		return NULL;
	}
	bool map_fits = is_readable && matches_counts(&s->mailbox, map);
	if (!s->writes && (map_fits || rows_fit))
		s->writes = *ret_again = true;
	else if (map_fits && (s->scope->parts & REPAIR_ROWS) &&
		 (!rows_fit || rows_are_older(map, rows)))
		err = repair_rows(op, s, map, ret_again);
	if (!err && !*ret_again && rows_fit)
		err = rewrite_map(op, s, rows);
	else if (!err && !*ret_again && is_readable)
		count_lost(op, s, map, rows);
	snapshot_unref(map);
	return err;
}

static void compare_counts(struct op *op, struct mailbox_repair *s, bool rows_fit)
{
	if (rows_fit)
		return;
	s->report->counts_wrong++;
	metric_add(&drift, 1);
	log_error(op, "mailbox-counts-drifted", FIELD_SLICE("mailbox", s->mailbox.path),
		FIELD_U64("counted", s->mailbox.messages), FIELD_U64("rows", s->count));
}

static struct error *judge(struct op *op, struct mailbox_repair *s, bool *ret_again)
{
	struct snapshot *rows;
	struct error *err = NULL;
	struct account_mailbox numbers = {
		.uidnext = s->mailbox.uidnext, .uidvalidity = s->mailbox.uidvalidity};
	TRY(builder_finish(op, &s->rows, s->mailbox.id, &numbers, s->as_of, &rows));
	bool rows_fit = matches_counts(&s->mailbox, rows) && s->bytes == s->mailbox.bytes;
	if (s->scope->parts & REPAIR_MAPS)
		err = compare_map(op, s, rows, rows_fit, ret_again);
	if (!err && !*ret_again && s->scope->parts & REPAIR_COUNTS)
		compare_counts(op, s, rows_fit);
	snapshot_unref(rows);
	return err;
}

/* Makes one pass. Sets *ret_again if the mailbox changed meanwhile, or the repair is not
 * finished. */
static struct error *run_pass(
	struct op *op, struct mailbox_repair *s, struct slice path, bool *ret_again)
{
	struct mailbox_status after;
	s->count = 0;
	s->bytes = 0;
	/* A rewritten map needs a version that it has never had, and must be built from rows read
	 * after that version was assigned. This costs a commit, so it is done only once a repair is
	 * known to be needed. */
	if (s->writes)
		TRY(step_modseq(op, s->store, s->account, &s->as_of));
	TRY(mailbox_find(op, s->store, s->account, path, &s->mailbox));
	if (!s->writes)
		s->as_of = s->mailbox.highest_modseq;
	*ret_again = s->mailbox.highest_modseq > s->as_of;
	if (*ret_again)
		return NULL;
	TRY(walk_messages(op, s->store, s->account, &s->mailbox, take_rows, s));
	s->content_is_checked = true;
	op_require_fresh_reads(op);
	TRY(mailbox_find(op, s->store, s->account, path, &after));
	*ret_again = after.highest_modseq != s->mailbox.highest_modseq ||
		     !ID_EQUAL(after.id, s->mailbox.id);
	return *ret_again ? NULL : judge(op, s, ret_again);
}

struct error *repair_mailbox(struct op *op, struct mail_store *store, struct account_id account,
	struct slice path, const struct repair_scope *scope,
	struct account_repair_report *inout_report)
{
	bool again = true;
	struct mailbox_repair s = {
		.store = store, .account = account, .scope = scope, .report = inout_report};
	for (int attempt = 0; again && attempt < ATTEMPTS; attempt++) {
		builder_begin(&s.rows, NULL);
		struct error *err = run_pass(op, &s, path, &again);
		builder_drop(&s.rows);
		if (err)
			return err;
	}
	inout_report->mailboxes++;
	inout_report->busy += again;
	return NULL;
}
