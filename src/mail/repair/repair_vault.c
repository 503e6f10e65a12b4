#include "mail/store/internal.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/world.h"
#include "storage/engine/buckets.h"
#include "mail/repair/internal.h"
#include "storage/schema/content.h"

/* Repairs deletion records and vault rows. A deletion writes them, and garbage collection removes
 * them later without logging that. So the log determines them only while the deletion is still a
 * candidate. A restore or a purge marks the deletion record, and leaves an idempotency key in the
 * log. */

/* Garbage collection normally handles a deletion within this time after its retention ends. Older
 * deletions are not verified. */
#define RECLAIM_LATE_US (86400 * US_PER_S)
#define PAGE 100
#define SHORT_KEY_BYTES 8

/* The last deletion of a message. */
struct deletion {
	const struct row_change *gone;
	const struct row_change *vault; /* NULL: the vault was off */
	struct message_id id;
	enum gone_state state;
	uint64_t marked; /* the MODSEQ of the log row that records the message's purge */
	bool lacks_gone, lacks_vault, lacks_mark;
	bool has_rows, is_unmarked;
	struct deletion *next;
};

struct vault_repair {
	struct op *op;
	struct mail_store *store;
	struct account_id account;
	const struct vault_bounds *bounds;
	struct hash_map deletions; /* partition of the message -> struct deletion */
	struct deletion *first;
	struct deletion *page[PAGE];
	size_t count;
};

uint64_t vault_verified_from(void)
{
	uint64_t now_us = clock_realtime_us();
	uint64_t kept_us = deleted_mail_kept_ms() * 1000 + RECLAIM_LATE_US;
	return now_us - MIN_OF(kept_us, now_us);
}

static void find_deletions(struct vault_repair *r, const struct row_changes *changes)
{
	uint64_t from = MAX_OF(r->bounds->gapless_from_modseq, vault_verified_from());
	for (size_t i = 0; i < changes->count; i++) {
		const struct row_change *change = &changes->items[i];
		bool is_gone =
			change->table == &message_table && AT(change->key, 0) == MESSAGE_DELETION;
		if (!is_gone || change->modseq < from || change->modseq > r->bounds->applied)
			continue;
		struct deletion *deletion = hash_map_find(&r->deletions, change->partition);
		if (!deletion) {
			deletion = ARENA_NEW(&r->op->arena, struct deletion);
			if (!uuid_from_slice(change->partition, &deletion->id.uuid))
				continue;
			deletion->next = r->first;
			r->first = deletion;
			hash_map_put(&r->deletions, change->partition, deletion);
		}
		bool has_vault = i + 1 < changes->count && change[1].table == &vault_table;
		deletion->gone = change;
		deletion->vault = has_vault ? &change[1] : NULL;
	}
}

/* The MODSEQs at which a deleted message was restored to its own account, restored to another, or
 * purged. Their idempotency keys differ only in the first byte, so the rest is the map key. */
struct marks {
	uint8_t first_byte; /* the first byte of vault_idempotency_key */
	uint64_t restored_here, restored_elsewhere, purged;
};

void vault_expect_marks(
	struct op *op, struct hash_map *marks, struct arena *arena, const struct row_change *vault)
{
	struct message_id id;
	if (vault->modseq < vault_verified_from() ||
		!uuid_from_slice(slice_from(vault->key, 1), &id.uuid))
		return;
	struct slice key = vault_idempotency_key(op, id, vault->modseq);
	struct marks *logged = ARENA_NEW(arena, struct marks);
	logged->first_byte = (uint8_t)AT(key, 0);
	hash_map_put(marks, slice_from(key, 1), logged);
}

void vault_record_mark(const struct hash_map *marks, const struct log_row *row)
{
	struct slice key = row->row.once_key;
	struct marks *logged = key.len ? hash_map_find(marks, slice_from(key, 1)) : NULL;
	if (!logged)
		return;
	int state = (uint8_t)AT(key, 0) ^ logged->first_byte;
	if (state == GONE_PURGED)
		logged->purged = row->modseq;
	else if (state == GONE_RESTORED)
		logged->restored_elsewhere = row->modseq;
	else if (!state)
		logged->restored_here = row->modseq;
}

void vault_add_key(struct buf *keys, struct slice key)
{
	if (key.len > SHORT_KEY_BYTES)
		buf_append(keys, slice_range(key, 1, 1 + SHORT_KEY_BYTES));
}

static int compare_short_keys(const void *a, const void *b)
{
	return memcmp(a, b, SHORT_KEY_BYTES);
}

bool vault_keys_overlap(struct buf *keys, const struct buf *others)
{
	const size_t count = keys->len / SHORT_KEY_BYTES;
	if (!count)
		return false;

	qsort(keys->ptr, count, SHORT_KEY_BYTES, compare_short_keys);
	for (size_t at = 0; at < others->len; at += SHORT_KEY_BYTES)
		if (bsearch(SPAN(*others, at, SHORT_KEY_BYTES), keys->ptr, count, SHORT_KEY_BYTES,
			    compare_short_keys))
			return true;
	return false;
}

static void find_mark(struct vault_repair *r, struct deletion *deletion)
{
	struct slice key = vault_idempotency_key(r->op, deletion->id, deletion->gone->modseq);
	const struct marks *logged = hash_map_find(r->bounds->marks, slice_from(key, 1));
	if (!logged)
		return;
	if (logged->purged) {
		deletion->state = GONE_PURGED;
		deletion->marked = logged->purged;
	} else if (logged->restored_elsewhere ||
		   (logged->restored_here && logged->restored_here <= r->bounds->applied)) {
		deletion->state = GONE_RESTORED;
	}
}

static struct engine_read read_of(const struct row_change *change)
{
	return (struct engine_read){
		.table = change->table, .partition = change->partition, .key = change->key};
}

/* Is the row missing, unreadable, or left from an earlier deletion? */
static bool is_lacking(
	struct op *op, const struct row_type *type, const struct engine_read *read, uint64_t modseq)
{
	union {
		struct message_deletion gone;
		struct vault vault;
	} row;
	if (!read->found || row_decode(op, type, read->row.value, &row))
		return true;
	return (type == &vault_row ? row.vault.modseq : row.gone.modseq) < modseq;
}

/* Checks which of the page's deletions lack a row. Most lack none. */
static struct error *check_page(struct vault_repair *r, struct repair_report *report)
{
	struct engine_read reads[2 * PAGE];
	size_t count = 0;
	for (size_t i = 0; i < r->count; i++) {
		reads[count++] = read_of(r->page[i]->gone);
		if (r->page[i]->vault)
			reads[count++] = read_of(r->page[i]->vault);
	}
	TRY(repair_keep_pace(r->op, r->bounds->scope, count));
	TRY(engine_get_many(r->store->engine, r->op, reads, count, READ_NORMAL));
	report->checked += count;
	const struct engine_read *read = reads;
	for (size_t i = 0; i < r->count; i++) {
		struct deletion *deletion = r->page[i];
		uint64_t modseq = deletion->gone->modseq;
		deletion->has_rows = read[0].found || (deletion->vault && read[1].found);
		deletion->is_unmarked =
			read->found && slice_equal(read->row.value, deletion->gone->value);
		deletion->lacks_mark = deletion->state != GONE_KEPT && deletion->is_unmarked;
		if (deletion->is_unmarked && r->bounds->unmarked)
			vault_add_key(r->bounds->unmarked,
				vault_idempotency_key(r->op, deletion->id, modseq));
		deletion->lacks_gone = is_lacking(r->op, &message_deletion_row, read++, modseq) ||
				       deletion->lacks_mark;
		deletion->lacks_vault =
			deletion->vault && is_lacking(r->op, &vault_row, read++, modseq);
	}
	r->count = 0;
	return NULL;
}

enum collection_state {
	COLLECTION_OTHER,   /* in a mailbox, or about to be collected */
	COLLECTION_WAITING, /* waiting for its grace period to end */
	COLLECTION_DONE,
};

/* Garbage collection removes a message's own content before its deletion record and vault row. So
 * if the content still exists, those rows were lost rather than collected. */
static struct error *has_content(
	struct vault_repair *r, const struct deletion *deletion, bool *ret_has)
{
	struct slice bytes;
	struct arena_mark mark = arena_mark(&r->op->arena);
	OP_MODE(r->op, bypasses_cache, true);
	struct error *err = blob_read(
		r->store->blobs, r->op, (struct blob_id){deletion->id.uuid}, 0, 1, &bytes);
	*ret_has = !err;
	bool is_told = err && (err->kind == ERR_NOT_FOUND || err->kind == ERR_CORRUPT);
	return op_release(r->op, mark, is_told ? NULL : err);
}

static struct error *find_collection_state(
	struct vault_repair *r, const struct deletion *deletion, enum collection_state *ret_fate)
{
	struct arena *arena = &r->op->arena;
	struct engine_rows rows;
	struct slice key = key_id_row(arena, 0, deletion->id.uuid);
	struct slice purged = key_shard(arena, candidate_shard(deletion->id), CANDIDATE_DAY_PURGED);
	struct message_deletion gone;
	TRY(row_decode(r->op, &message_deletion_row, deletion->gone->value, &gone));
	struct slice day = key_candidates(arena, deletion->id, deleted_at(&gone));
	struct engine *engine = r->store->engine;
	bool is_candidate, is_purged;
	*ret_fate = COLLECTION_OTHER;
	TRY(bucket_is_pending(r->op, engine, &blob_candidate_table, day, key, &is_candidate));
	TRY(bucket_is_pending(r->op, engine, &blob_candidate_table, purged, key, &is_purged));
	if (is_purged && !deletion->lacks_mark)
		return NULL;
	TRY(engine_scan(r->store->engine, r->op, &message_table, deletion->gone->partition,
		key_kind_row(arena, MESSAGE_SUMMARY), key_kind_row(arena, MESSAGE_DELETION), 2,
		false, READ_NORMAL, &rows));
	bool is_kept = rows.count == 1 && AT(rows.rows[0].key, 0) == MESSAGE_SUMMARY;
	if (is_candidate && !rows.count)
		TRY(has_content(r, deletion, &is_kept));
	if (is_candidate && is_kept)
		*ret_fate = COLLECTION_WAITING;
	else if (!is_candidate && !rows.count)
		*ret_fate = COLLECTION_DONE;
	return NULL;
}

/* Reads the rows again, because garbage collection may have been removing them at the first
 * read. */
static struct error *remove_rows(struct vault_repair *r, const struct deletion *deletion,
	struct mutations *out, struct repair_report *report)
{
	struct engine_read reads[] = {read_of(deletion->gone), read_of(deletion->vault)};
	TRY(engine_get_many(r->store->engine, r->op, reads, ARRAY_SIZE(reads), READ_NORMAL));
	for (size_t i = 0; i < ARRAY_SIZE(reads); i++) {
		report->orphaned += reads[i].found;
		if (reads[i].found)
			mutations_delete(out, reads[i].table, reads[i].partition, reads[i].key,
				reads[i].row.version);
	}
	return NULL;
}

static void put(struct vault_repair *r, const struct row_change *change, struct mutations *out)
{
	mutations_put(out, change->table, change->partition, change->key, change->value,
		r->bounds->version);
}

static struct error *put_gone(
	struct vault_repair *r, const struct deletion *deletion, struct mutations *out)
{
	struct row_change change = *deletion->gone;
	struct message_deletion gone;
	TRY(row_decode(r->op, &message_deletion_row, change.value, &gone));
	gone.state = (uint8_t)deletion->state;
	gone.known_modseq = deletion->marked;
	if (deletion->state == GONE_PURGED)
		put_purged(out, deletion->id, &gone);
	change.value = row_encode_in(&r->op->arena, &message_deletion_row, &gone);
	put(r, &change, out);
	return NULL;
}

static struct error *repair_deletions(struct vault_repair *r, struct repair_report *report)
{
	struct mutations out = {.arena = &r->op->arena};
	for (const struct deletion *deletion = r->first; deletion; deletion = deletion->next) {
		enum collection_state collection_state;
		bool may_be_purged = deletion->state == GONE_PURGED ||
				     (r->bounds->unmarked && !deletion->is_unmarked);
		bool may_be_back = may_be_purged && deletion->has_rows && deletion->vault;
		if (!deletion->lacks_gone && !deletion->lacks_vault && !may_be_back)
			continue;
		TRY(find_collection_state(r, deletion, &collection_state));
		if (collection_state == COLLECTION_DONE && may_be_back)
			TRY(remove_rows(r, deletion, &out, report));
		if (collection_state != COLLECTION_WAITING)
			continue;
		report->missing += deletion->lacks_gone + deletion->lacks_vault;
		if (deletion->lacks_gone)
			TRY(put_gone(r, deletion, &out));
		if (deletion->lacks_vault)
			put(r, deletion->vault, &out);
	}
	return r->bounds->version ? projection_write_repairs(r->op, r->store->engine, &out, report)
				  : NULL;
}

static struct error *repair(struct vault_repair *r, struct repair_report *report)
{
	for (struct deletion *deletion = r->first; deletion; deletion = deletion->next) {
		find_mark(r, deletion);
		r->page[r->count++] = deletion;
		if (r->count == BATCH_LIMIT(PAGE))
			TRY(check_page(r, report));
	}
	TRY(check_page(r, report));
	return repair_deletions(r, report);
}

struct error *repair_vault(struct op *op, struct mail_store *store, struct account_id account,
	const struct row_changes *changes, const struct vault_bounds *bounds,
	struct repair_report *inout_report)
{
	struct vault_repair r = {.op = op, .store = store, .account = account, .bounds = bounds};
	find_deletions(&r, changes);
	struct error *err = repair(&r, inout_report);
	hash_map_done(&r.deletions);
	return err;
}
