#include "search/query/sort_blocks.h"

#include <pthread.h>

#include "base/byte_cache.h"
#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "format/search/search_texts.h"
#include "mail/store/messages/details.h"
#include "mail/store/messages/subject_blocks.h"
#include "mail/store/store.h"
#include "mail/model/uid_cursor.h"
#include "storage/engine/engine.h"
#include "storage/schema/sort_block.h"

/* Increase this whenever keys are computed or encoded differently. */
#define BLOCK_FORMAT 1
/* A block is stored again whenever it has grown by so many messages. */
#define STORED_EVERY 32
/* A larger block of subjects is not stored. The limit is needed because senders choose the length
 * of a subject. */
#define SUBJECT_BYTES_MAX KIB(256)
/* A larger block is not cached in memory. */
#define CACHED_BYTES_MAX MIB(1)

METRIC_GAUGE(cached_bytes, "sort_cache_bytes", "Bytes of sort keys cached in memory");

uint64_t sort_block_cache_bytes;
static struct byte_cache *cache; /* never freed */
static pthread_once_t cache_once = PTHREAD_ONCE_INIT;

struct block {
	const struct query_scope *scope;
	unsigned wanted;
	struct uuid id;
	uint32_t first_uid;
	struct arena *arena;
	struct sort_block_keys *keys;
	size_t count;
	bool is_provisional; /* one of the summaries will be rebuilt, so its keys may change */
};

static void make_cache(void)
{
	cache = byte_cache_new(sort_block_cache_bytes, CACHED_BYTES_MAX, &cached_bytes);
}

static struct uuid id_of(struct arena *arena, const struct block *block, uint32_t uidvalidity)
{
	const uint32_t numbers[] = {BLOCK_FORMAT, SUMMARY_FORMAT, search_texts_rules(), uidvalidity,
		block->first_uid / SORT_BLOCK_UIDS, block->wanted};
	struct buf name = buf_in(arena);
	uint8_t digest[SHA256_SIZE];
	struct uuid id;
	buf_append(&name, ID_SLICE(block->scope->mailbox));
	for (size_t i = 0; i < ARRAY_SIZE(numbers); i++)
		buf_u32(&name, numbers[i]);
	sha256_of(buf_as_slice(&name), digest);
	memcpy(id.bytes, digest, sizeof(id.bytes));
	return id;
}

/* Is the block kept in the row store? Not if its keys include addresses: each combination of keys
 * has its own blocks, and addresses would allow hundreds of combinations. */
static bool is_stored(const struct block *block)
{
	if (!sort_keys_hold_text(block->wanted))
		return true;
	return !sort_keys_hold_text(block->wanted & ~SORT_KNOWS(SORT_SUBJECT)) &&
	       subject_blocks_are_stored(block->scope->store);
}

static void note_failure(struct op *op, const struct error *err)
{
	if (err)
		log_debug(op, "sort-cache-failed", FIELD_ERROR(op, err));
}

static struct error *load(struct op *op, const struct block *block, struct slice *ret_bytes)
{
	struct engine_row row;
	struct sort_block stored;
	bool found;
	if (byte_cache_find(cache, block->arena, block->id, 0, UINT64_MAX, ret_bytes) ||
		!is_stored(block))
		return NULL;
	TRY(engine_get(mail_store_engine(block->scope->store), op, &sort_block_table,
		key_id(&op->arena, block->id), key_kind_row(&op->arena, 0), READ_RELAXED, &found,
		&row));
	if (!found)
		return NULL;
	TRY(row_decode(op, &sort_block_row, row.value, &stored));
	if (sort_keys_hold_text(block->wanted))
		TRY(subject_block_decrypt(
			op, block->scope->store, block->id, stored.entries, &stored.entries));
	*ret_bytes = arena_dup(block->arena, stored.entries);
	byte_cache_put(cache, block->id, stored.entries);
	return NULL;
}

static struct slice encode(struct arena *arena, const struct sort_block_keys *keys)
{
	struct buf bytes = buf_in(arena);
	for (size_t i = 0; i < SORT_BLOCK_UIDS; i++)
		buf_slice(&bytes, keys->of[i]);
	return buf_as_slice(&bytes);
}

/* A cached block may still have the subjects of purged messages, so this keeps only those of the
 * messages that are in the mailbox. */
static struct error *store_subjects(struct op *op, const struct block *block)
{
	const struct query_scope *scope = block->scope;
	struct uid_set uids = {.arena = &op->arena};
	struct message *rows;
	size_t count;
	for (uint32_t i = 0; i < SORT_BLOCK_UIDS; i++)
		if (block->keys->of[i].len)
			uid_set_add(&uids, block->first_uid + i);
	TRY(mailbox_messages(
		op, scope->store, scope->account, scope->mailbox, &uids, &rows, &count));

	struct sort_block_keys present = {0};
	for (size_t i = 0; i < count; i++) {
		const size_t at = rows[i].uid % SORT_BLOCK_UIDS;
		present.of[at] = block->keys->of[at];
	}
	const struct subject_block stored = {block->id, scope->account, scope->mailbox, rows, count,
		encode(&op->arena, &present)};
	if (!count || stored.entries.len > SUBJECT_BYTES_MAX)
		return NULL;
	return subject_block_put(op, scope->store, &stored);
}

static struct error *save(struct op *op, const struct block *block, size_t count_before)
{
	const struct sort_block row = {encode(&op->arena, block->keys)};
	byte_cache_forget(cache, block->id);
	byte_cache_put(cache, block->id, row.entries);
	if (!is_stored(block) || block->count / STORED_EVERY == count_before / STORED_EVERY)
		return NULL;
	if (sort_keys_hold_text(block->wanted))
		return store_subjects(op, block);

	const struct mutation put = {&sort_block_table, key_id(&op->arena, block->id),
		key_kind_row(&op->arena, 0), row_encode_in(&op->arena, &sort_block_row, &row),
		clock_realtime_us()};
	return engine_write(mail_store_engine(block->scope->store), op, &put, 1, RELAXED);
}

static struct error *add_missing(struct op *op, struct block *block, const struct uid_set *uids)
{
	const struct query_scope *scope = block->scope;
	struct message *rows;
	size_t count;
	TRY(mailbox_messages(
		op, scope->store, scope->account, scope->mailbox, uids, &rows, &count));
	if (sort_keys_need_summary(block->wanted))
		TRY(summaries_read_ahead(op, scope->store, rows, count));
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < count; i++) {
		struct buf encoded = buf_in(block->arena);
		bool is_current;
		TRY(sort_keys_make(op, scope, &rows[i], block->wanted, &encoded, &is_current));
		arena_release(&op->arena, mark);
		block->keys->of[rows[i].uid % SORT_BLOCK_UIDS] = buf_as_slice(&encoded);
		block->is_provisional |= !is_current;
		block->count++;
	}
	return NULL;
}

struct error *sort_block_read(struct op *op, const struct query_scope *scope, uint32_t uidvalidity,
	unsigned wanted, const struct uid_set *uids, struct arena *arena,
	struct sort_block_keys *ret_keys)
{
	struct block block = {.scope = scope, .wanted = wanted, .arena = arena, .keys = ret_keys};
	struct uid_set missing = {.arena = &op->arena};
	struct uid_cursor cursor = {0};
	struct reader reader = {0};
	pthread_once(&cache_once, make_cache);
	block.first_uid = uids->ranges[0].first / SORT_BLOCK_UIDS * SORT_BLOCK_UIDS;
	block.id = id_of(&op->arena, &block, uidvalidity);
	note_failure(op, load(op, &block, &reader.rest));
	for (size_t i = 0; i < SORT_BLOCK_UIDS; i++) {
		ret_keys->of[i] = reader_slice(&reader);
		block.count += ret_keys->of[i].len != 0;
	}
	for (uint32_t uid; uid_cursor_next(uids, &cursor, &uid);)
		if (!ret_keys->of[uid % SORT_BLOCK_UIDS].len)
			uid_set_add(&missing, uid);
	if (uid_set_is_empty(&missing))
		return NULL;
	const size_t count_before = block.count;
	TRY(add_missing(op, &block, &missing));
	if (!block.is_provisional)
		note_failure(op, save(op, &block, count_before));
	return NULL;
}
