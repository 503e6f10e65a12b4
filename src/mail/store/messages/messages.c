/* Reads a mailbox's message rows, and overlays the part of the log that is not applied to them yet.
 * mailbox_messages() compares the result with the mailbox's snapshot, to find rows that are missing
 * or stale. It reads such rows again, and then starts a read repair from the log.
 * mailbox_known_messages() tries a cache of rows first. */

#include "mail/store/internal.h"

#include "base/byte_cache.h"
#include "base/sort.h"
#include "base/world.h"
#include "format/header.h"
#include "mail/model/uid_gaps.h"

/* UID ranges that are closer than this are read with one scan. */
#define SCAN_GAP 32
/* walk_messages() reads this many UIDs at a time. */
#define PAGE BATCH_LIMIT(4096)

struct reading {
	struct op *op;
	struct mail_store *store;
	struct mailbox_id mailbox;
	const struct uid_set *uids;
	struct message *messages;
	size_t count;
	size_t capacity;
};

static struct message *add_message(struct reading *r)
{
	return ARENA_PUSH_SIZED(&r->op->arena, r->messages, r->count, r->capacity);
}

static struct error *take_row(struct reading *r, const struct engine_row *row)
{
	struct reader key = reader_of(slice_from(row->key, 1));
	uint32_t uid = reader_u32(&key);
	if (!reader_is_complete(&key))
		return op_fail(
			r->op, ERR_CORRUPT, "a message row has a key of %zu bytes", row->key.len);
	if (!uid_set_contains(r->uids, uid))
		return NULL;
	/* A damaged row counts as missing. A caller that finds the message in the snapshot starts a
	 * read repair. */
	struct message message;
	struct error *err = message_row_decode(r->op, uid, row->value, &message);
	if (err && err->kind == ERR_CORRUPT)
		return NULL;
	TRY(err);
	*add_message(r) = message;
	return NULL;
}

/* An operation that allows stale reads may fall back to a relaxed read. The log overlay and the
 * comparison with the snapshot then catch missing and stale rows. */
static struct error *read_run(struct reading *r, uint32_t first, uint32_t last)
{
	struct arena *arena = &r->op->arena;
	struct slice partition = key_message_bucket(arena, r->mailbox, first);
	if (first == last) {
		bool found;
		struct engine_row row;
		struct slice key = key_u32_row(arena, first);
		struct error *err = engine_get(r->store->engine, r->op, &mailbox_message_table,
			partition, key, READ_NORMAL, &found, &row);
		if (engine_may_read_relaxed(r->op, err))
			err = engine_get(r->store->engine, r->op, &mailbox_message_table, partition,
				key, READ_RELAXED, &found, &row);
		TRY(err);
		return found ? take_row(r, &row) : NULL;
	}
	struct buf to = buf_in(arena);
	buf_append(&to, key_u32_row(arena, last));
	buf_u8(&to, 0);
	struct engine_rows rows;
	struct slice from = key_u32_row(arena, first);
	struct error *err = engine_scan(r->store->engine, r->op, &mailbox_message_table, partition,
		from, buf_as_slice(&to), SIZE_MAX, false, READ_NORMAL, &rows);
	if (engine_may_read_relaxed(r->op, err))
		err = engine_scan(r->store->engine, r->op, &mailbox_message_table, partition, from,
			buf_as_slice(&to), SIZE_MAX, false, READ_RELAXED, &rows);
	TRY(err);
	for (size_t i = 0; i < rows.count; i++)
		TRY(take_row(r, &rows.rows[i]));
	return NULL;
}

/* Reads the wanted UIDs in runs, each within one bucket. */
static struct error *read_stored(struct reading *r)
{
	const struct uid_set *uids = r->uids;
	for (size_t i = 0; i < uids->count;) {
		uint64_t first = uids->ranges[i].first;
		uint64_t last = uids->ranges[i].last;
		size_t next = i + 1;
		while (next < uids->count && uids->ranges[next].first - last < SCAN_GAP)
			last = uids->ranges[next++].last;
		for (uint64_t from = first; from <= last;) {
			uint64_t end = from | ((1 << MAILBOX_MESSAGE_BUCKET_BITS) - 1);
			TRY(read_run(r, (uint32_t)from, (uint32_t)MIN_OF(end, last)));
			from = end + 1;
		}
		i = next;
	}
	return NULL;
}

static size_t position_of(const struct reading *r, uint32_t uid)
{
	return FIRST_INDEX_WHERE(i, r->count, r->messages[i].uid >= uid);
}

static struct error *overlay_append(struct reading *r, const struct log_item *item, uint64_t modseq)
{
	if (!uid_set_contains(r->uids, item->uid))
		return NULL;
	size_t at = position_of(r, item->uid);
	if (at < r->count && r->messages[at].uid == item->uid)
		return NULL;
	add_message(r);
	memmove(r->messages + at + 1, r->messages + at,
		(r->count - 1 - at) * sizeof(struct message));
	struct message *message = &r->messages[at];
	*message = (struct message){.uid = item->uid,
		.modseq = modseq,
		.flags = item->row.flags,
		.id.uuid = item->row.message_id,
		.blob_id.uuid = item->row.blob_id,
		.internal_date_us = item->row.internal_date_us,
		.save_date_us = item->row.save_date_us,
		.size = item->row.size,
		.header_length = item->row.header_length,
		.first_uidvalidity = item->row.first_uidvalidity,
		.first_uid = item->row.first_uid,
		.thread_id = item->row.thread_id};
	if (!keyword_set_decode(item->row.keywords, &message->keywords))
		return op_fail(r->op, ERR_CORRUPT, "the keywords of a message cannot be read");
	return NULL;
}

static void overlay_flags(struct reading *r, const struct log_item *item, uint64_t modseq)
{
	for (size_t i = 0; i < r->count; i++) {
		struct message *message = &r->messages[i];
		if (message->modseq >= modseq || !uid_set_contains(&item->uids, message->uid))
			continue;
		flags_apply(item->mode, item->flags, &item->keywords, &message->flags,
			&message->keywords);
		message->modseq = modseq;
	}
}

static void overlay_thread(struct reading *r, const struct log_item *item)
{
	size_t at = position_of(r, item->uid);
	if (at < r->count && r->messages[at].uid == item->uid)
		r->messages[at].thread_id = item->row.thread_id;
}

static void overlay_expunge(struct reading *r, const struct log_item *item)
{
	if (!r->messages)
		return;
	for (size_t i = 0; i < item->expunged_count; i++) {
		size_t at = position_of(r, item->expunged[i].uid);
		if (at == r->count || r->messages[at].uid != item->expunged[i].uid)
			continue;
		memmove(r->messages + at, r->messages + at + 1,
			(r->count - at - 1) * sizeof(struct message));
		r->count--;
	}
}

static struct error *overlay_row(struct reading *r, const struct log_row *row)
{
	if (!row->row.entry.len)
		return NULL;
	struct log_reader log = log_entry_read(r->op, row->row.entry);
	struct log_item item;
	while (log_reader_next(&log, &item)) {
		if (!ID_EQUAL(item.mailbox, r->mailbox))
			continue;
		if (item.kind == LOG_APPEND)
			TRY(overlay_append(r, &item, row->modseq));
		else if (item.kind == LOG_FLAGS)
			overlay_flags(r, &item, row->modseq);
		else if (item.kind == LOG_EXPUNGE)
			overlay_expunge(r, &item);
		else if (item.kind == LOG_THREAD)
			overlay_thread(r, &item);
	}
	return log.err;
}

struct bounds {
	struct mailbox_id mailbox;
	uint64_t applied;
	uint32_t uidnext;
	struct slice gaps;
};

static struct error *read_bounds(struct op *op, const struct head *head, void *context)
{
	struct bounds *bounds = context;
	const struct head_mailbox *mailbox = head_mailbox(head, bounds->mailbox);
	if (!mailbox)
		return op_fail(op, ERR_NOT_FOUND, "no such mailbox");
	bounds->applied = head_applied(head);
	bounds->uidnext = mailbox->row.uidnext;
	bounds->gaps = arena_dup(&op->arena, mailbox->row.uid_gaps);
	return NULL;
}

static struct error *plan_bounds(struct op *op, struct commit_plan *plan, struct bounds *bounds)
{
	const struct account_mailbox *row = plan_mailbox(plan, bounds->mailbox);
	if (!row)
		return op_fail(op, ERR_NOT_FOUND, "no such mailbox");
	bounds->applied = plan_head(plan)->state.applied;
	bounds->uidnext = row->uidnext;
	bounds->gaps = row->uid_gaps;
	return NULL;
}

/* Drops UIDs from UIDNEXT up and in known gaps, so that "1:*" reads no buckets for them. */
static struct uid_set clamp(struct op *op, const struct uid_set *uids, const struct bounds *bounds)
{
	uint32_t uidnext = bounds->uidnext;
	struct uid_set clamped = {.arena = &op->arena};
	for (size_t i = 0; i < uids->count && uids->ranges[i].first < uidnext; i++)
		uid_set_add_without_gaps(&clamped, bounds->gaps, uids->ranges[i].first,
			MIN_OF(uids->ranges[i].last, uidnext - 1));
	return clamped;
}

struct error *read_messages(struct op *op, struct mail_store *store, struct account_id account,
	struct commit_plan *plan, struct mailbox_id mailbox, const struct uid_set *uids,
	struct message **ret_messages, size_t *ret_count)
{
	struct bounds bounds = {.mailbox = mailbox};
	struct log_row *rows;
	size_t count;
	bool complete;
	/* Read `applied` before the rows, so that every change is either in the rows or in the
	 * overlay. */
	TRY(plan ? plan_bounds(op, plan, &bounds)
		 : commit_read(op, store->commit, account, read_bounds, &bounds));
	struct uid_set clamped = clamp(op, uids, &bounds);
	struct reading r = {.op = op, .store = store, .mailbox = mailbox, .uids = &clamped};
	TRY(read_stored(&r));
	if (plan)
		TRY(plan_log_since(op, plan, bounds.applied, &rows, &count, &complete));
	else
		TRY(commit_log_since(
			op, store->commit, account, bounds.applied, &rows, &count, &complete));
	if (!complete)
		return op_fail(op, ERR_CORRUPT, "the log has a gap after the last applied entry");
	for (size_t i = 0; i < count; i++)
		TRY(overlay_row(&r, &rows[i]));
	*ret_messages = r.messages;
	*ret_count = r.count;
	return NULL;
}

struct error *walk_messages(struct op *op, struct mail_store *store, struct account_id account,
	const struct mailbox_status *mailbox,
	struct error *(*each)(
		struct op *op, void *context, const struct message *messages, size_t count),
	void *context)
{
	for (uint64_t first = 1; first < mailbox->uidnext;
		first = uid_after_gaps(mailbox->uid_gaps, first + PAGE)) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct uid_set uids = {.arena = &op->arena};
		struct message *messages;
		size_t count;
		uint64_t last = MIN_OF(first + PAGE - 1, (uint64_t)mailbox->uidnext - 1);
		uid_set_add_range(&uids, (uint32_t)first, (uint32_t)last);
		TRY(read_messages(op, store, account, NULL, mailbox->id, &uids, &messages, &count));
		TRY(each(op, context, messages, count));
		arena_release(&op->arena, mark);
	}
	return NULL;
}

struct behind {
	struct uid_set uids;
	uint64_t missing; /* the number of messages without a row; the others have a stale row */
};

/* Finds the snapshot's messages in `uids` whose rows are missing or older than the snapshot. */
static struct behind find_behind(struct op *op, const struct snapshot *snapshot,
	const struct uid_set *uids, const struct message *messages, size_t count)
{
	size_t at = 0;
	struct behind behind = {.uids.arena = &op->arena};
	for (size_t i = 0; i < uids->count; i++) {
		uint32_t position = snapshot_lower_bound(snapshot, uids->ranges[i].first);
		for (; position < snapshot_count(snapshot); position++) {
			struct snapshot_message known = snapshot_at(snapshot, position);
			if (known.uid > uids->ranges[i].last)
				break;
			while (at < count && messages[at].uid < known.uid)
				at++;
			bool is_missing = at == count || messages[at].uid != known.uid;
			behind.missing += is_missing;
			if (is_missing || messages[at].modseq < known.modseq)
				uid_set_add(&behind.uids, known.uid);
		}
	}
	return behind;
}

struct error *read_known(struct op *op, struct mail_store *store, struct commit_plan *plan,
	const struct snapshot *snapshot, const struct uid_set *uids, struct message **ret_messages,
	size_t *ret_count, bool *ret_behind)
{
	TRY(read_messages(op, store, plan_account(plan), plan, snapshot_mailbox(snapshot), uids,
		ret_messages, ret_count));
	struct behind behind = find_behind(op, snapshot, uids, *ret_messages, *ret_count);
	*ret_behind = !uid_set_is_empty(&behind.uids);
	if (!*ret_behind)
		return NULL;
	return op_fail(op, plan_mismatch(plan),
		"rows of %llu of %llu messages are missing or stale",
		(unsigned long long)uid_set_size(&behind.uids),
		(unsigned long long)uid_set_size(uids));
}

/* Drops from `behind` the messages that were expunged after the snapshot. Their rows are rightly
 * gone. */
static struct error *skip_expunged(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, struct behind *behind)
{
	struct snapshot *now;
	struct snapshot_message message;
	struct uid_set left = {.arena = &op->arena};
	uint32_t position;
	if (uid_set_is_empty(&behind->uids))
		return NULL;
	op_require_fresh_reads(op);
	TRY(mailbox_snapshot(op, store, account, mailbox, &now));
	for (size_t i = 0; i < behind->uids.count; i++)
		for (uint64_t uid = behind->uids.ranges[i].first;
			uid <= behind->uids.ranges[i].last; uid++)
			if (snapshot_find(now, (uint32_t)uid, &position, &message))
				uid_set_add(&left, (uint32_t)uid);
			else
				behind->missing--;
	snapshot_unref(now);
	behind->uids = left;
	return NULL;
}

/* Reads the rows once. The snapshot is taken first, so each of its messages must have a row that is
 * at least as new, unless it has been expunged since. */
static struct error *read_and_compare(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	struct message **ret_messages, size_t *ret_count, struct behind *ret_behind)
{
	*ret_behind = (struct behind){0};
	struct snapshot *snapshot = snapshot_cached(store, mailbox);
	if (!snapshot)
		TRY(mailbox_snapshot(op, store, account, mailbox, &snapshot));
	struct error *err =
		read_messages(op, store, account, NULL, mailbox, uids, ret_messages, ret_count);
	if (!err)
		*ret_behind = find_behind(op, snapshot, uids, *ret_messages, *ret_count);
	snapshot_unref(snapshot);
	TRY(err);
	return skip_expunged(op, store, account, mailbox, ret_behind);
}

struct error *messages_have_rows(struct op *op, struct mail_store *store, struct account_id account,
	struct mailbox_id mailbox, const struct uid_set *uids, bool *ret_have)
{
	struct behind behind;
	struct message *messages;
	size_t count;
	TRY(read_and_compare(op, store, account, mailbox, uids, &messages, &count, &behind));
	*ret_have = uid_set_is_empty(&behind.uids);
	return NULL;
}

struct error *mailbox_messages(struct op *op, struct mail_store *store, struct account_id account,
	struct mailbox_id mailbox, const struct uid_set *uids, struct message **ret_messages,
	size_t *ret_count)
{
	struct behind behind;
	bool is_repaired;
	TRY(read_and_compare(op, store, account, mailbox, uids, ret_messages, ret_count, &behind));
	for (int attempt = 0; !uid_set_is_empty(&behind.uids) && attempt < 2; attempt++)
		TRY(read_and_compare(
			op, store, account, mailbox, uids, ret_messages, ret_count, &behind));
	if (uid_set_is_empty(&behind.uids))
		return NULL;
	/* Read repair: the log may still hold what the rows should say. */
	struct error *err =
		read_repair_messages(op, store, account, mailbox, &behind.uids, &is_repaired);
	/* Too few replicas respond to make a repair, and that also explains a stale row. Only the
	 * row's flags can be out of date, and the snapshot has those. */
	if (err && op->allows_stale_read && !behind.missing &&
		(err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT))
		return NULL;
	TRY(err);
	return is_repaired ? read_messages(op, store, account, NULL, mailbox, uids, ret_messages,
				     ret_count)
			   : NULL;
}

/* The cache key of a location. The second half of a mailbox id is random, so collisions are rare;
 * cache_find() checks for them. After an accepted loss, a UID may name another message under the
 * new UIDVALIDITY. */
static struct uuid location_cache_key(const struct snapshot *folder, uint32_t uid)
{
	const uint64_t number = (uint64_t)snapshot_uidvalidity(folder) << 32 | uid;
	struct uuid id = snapshot_mailbox(folder).uuid;
	for (size_t i = 0; i < sizeof(number); i++)
		id.bytes[15 - i] ^= (uint8_t)(number >> 8 * i);
	return id;
}

static void cache_put(struct op *op, struct mail_store *store, const struct snapshot *folder,
	const struct message *message)
{
	/* A row without a thread id is not cached, because the upgrade task will still change
	 * it. */
	if (uuid_is_nil(message->thread_id))
		return;
	struct arena_mark mark = arena_mark(&op->arena);
	const struct mailbox_id mailbox = snapshot_mailbox(folder);
	struct mailbox_message row;
	struct buf bytes = buf_in(&op->arena);
	message_to_row(&op->arena, message, &row);
	buf_append(&bytes, ID_SLICE(mailbox));
	buf_u32(&bytes, message->uid);
	buf_append(&bytes, row_encode_in(&op->arena, &mailbox_message_row, &row));
	byte_cache_put(
		store->places, location_cache_key(folder, message->uid), buf_as_slice(&bytes));
	arena_release(&op->arena, mark);
}

static bool cache_find(struct op *op, struct mail_store *store, const struct snapshot *folder,
	uint32_t uid, struct message *ret_message)
{
	struct slice bytes;
	struct mailbox_id of = {0};
	if (!byte_cache_find(store->places, &op->arena, location_cache_key(folder, uid), 0,
		    UINT64_MAX, &bytes))
		return false;
	struct reader reader = reader_of(slice_from(bytes, sizeof(of)));
	return uuid_from_slice(slice_range(bytes, 0, sizeof(of)), &of.uuid) &&
	       ID_EQUAL(of, snapshot_mailbox(folder)) && reader_u32(&reader) == uid &&
	       !message_row_decode(
		       op, uid, slice_from(bytes, sizeof(of) + sizeof(uid)), ret_message);
}

static bool cache_find_all(struct op *op, struct mail_store *store, const struct snapshot *folder,
	const struct uid_set *uids, struct message *messages)
{
	for (size_t i = 0; i < uids->count; i++)
		for (uint64_t uid = uids->ranges[i].first; uid <= uids->ranges[i].last; uid++)
			if (!cache_find(op, store, folder, (uint32_t)uid, messages++))
				return false;
	return true;
}

struct error *mailbox_known_messages(struct op *op, struct mail_store *store,
	struct account_id account, const struct snapshot *folder, const struct uid_set *uids,
	struct message **ret_messages, size_t *ret_count)
{
	*ret_count = uid_set_size(uids);
	*ret_messages = ARENA_ARRAY(&op->arena, struct message, *ret_count + 1);
	if (cache_find_all(op, store, folder, uids, *ret_messages))
		return NULL;
	op->accepts_cached_head = false;
	TRY(mailbox_messages(
		op, store, account, snapshot_mailbox(folder), uids, ret_messages, ret_count));
	for (size_t i = 0; i < *ret_count; i++)
		cache_put(op, store, folder, &(*ret_messages)[i]);
	return NULL;
}
