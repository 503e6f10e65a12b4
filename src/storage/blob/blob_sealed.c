/* Sealed content is recognised by its first bytes, so plain and sealed blobs can share a store, and
 * a change of the settings rewrites nothing. A partial read fetches the header, and then only the
 * frames that cover its range. Headers are cached, so that a download in pieces does not fetch the
 * header for each piece. With keys, unencrypted content is refused by default, because anyone who
 * can write to the store below could have put it there. Any node may encrypt a blob again while it
 * is read, so a read that finds damage is repeated. */

#include "storage/blob/blob_sealed.h"

#include <openssl/hmac.h>
#include <stdlib.h>

#include "storage/blob/blob_defaults.h"
#include "storage/blob/seal.h"
#include "base/byte_cache.h"

/* A partial read fetches the header first, with a read of this size. That usually covers the whole
 * content, or at least the header. */
#define FIRST_READ KIB(64)
#define HEADER_CACHE_BYTES MIB(1)
/* A read may need three attempts: the first can use an outdated cached header, and the blob can be
 * replaced during the second. */
#define READS_MAX 3

METRIC_GAUGE(header_bytes, "content_header_cache_bytes",
	"Bytes of headers of compressed or encrypted content cached in memory");

struct blob_sealed_config blob_sealed_config = {.keyring = &content_keyring};

struct blob_sealed {
	struct blob_store store;
	const struct keyring *ring;
	struct keyring own_ring; /* empty unless `ring` points to it */
	bool compress;
	bool accept_plain;
	/* Headers cached for partial reads. An empty entry means that the blob is not sealed. */
	struct byte_cache *headers;
};

static struct blob_sealed *self(struct blob_store *store)
{
	return (struct blob_sealed *)store;
}

static const struct seal_keys *keys_of(const struct blob_sealed *sealed)
{
	return keyring_keys(sealed->ring);
}

static struct error *sealed_put(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice content, struct slice sha256, struct mutations *staged)
{
	byte_cache_forget(self(store)->headers, id.uuid);
	/* Content that happens to begin with the magic bytes is always sealed, so that a read does
	 * not mistake it for sealed content. */
	if (!self(store)->compress && !store->encrypter && !seal_has_magic(content))
		return blob_put(store->below, op, id, content, sha256, staged);
	struct slice sealed;
	uint8_t *digest = arena_alloc(&op->arena, SHA256_SIZE);
	TRY(seal(op, keys_of(self(store)), self(store)->compress, id, content, sha256, &sealed));
	sha256_of(sealed, digest);
	struct error *err =
		blob_put(store->below, op, id, sealed, slice_of(digest, SHA256_SIZE), staged);
	/* A repeated put produces other bytes, because it has a new salt, and a store that does not
	 * overwrite refuses them. It succeeds if the stored blob has the same content. */
	if (err && err->kind == ERR_CORRUPT && store->encrypter &&
		!blob_read(store, op, id, 0, UINT64_MAX, &sealed) && slice_equal(sealed, content))
		return NULL;
	return err;
}

/* With keys, unencrypted content is refused unless accept_plain allows it. It may have been stored
 * before there were keys. */
static struct error *check_plain(struct op *op, const struct blob_sealed *sealed, struct blob_id id)
{
	if (!keys_of(sealed)->count || sealed->accept_plain)
		return NULL;
	return op_fail(op, ERR_CORRUPT,
		"content %s is not encrypted, and content.accept_plain is off",
		uuid_text(&op->arena, id.uuid));
}

static struct error *check_encrypted(struct op *op, const struct blob_sealed *sealed,
	struct blob_id id, const struct seal_header *header)
{
	return header->is_encrypted ? NULL : check_plain(op, sealed, id);
}

static struct error *check_whole(
	struct op *op, struct blob_id id, const struct seal_header *header, struct slice content)
{
	if (!seal_matches_checksum(header, content))
		return op_fail(op, ERR_CORRUPT, "content %s fails its checksum",
			uuid_text(&op->arena, id.uuid));
	return NULL;
}

static struct error *open_span(struct op *op, const struct blob_sealed *sealed, struct blob_id id,
	const struct seal_header *header, const struct seal_span *span, struct slice frames,
	struct slice *ret_content)
{
	struct error *err = seal_open(op, keys_of(sealed), id, header, span, frames, ret_content);
	return err && err->kind == ERR_UNAVAILABLE && keyring_find_lost(header->key_id, SLICE_NONE)
		       ? error_reclassify(err, ERR_CORRUPT)
		       : err;
}

/* Says whether `start` begins with a valid header. The magic bytes alone do not prove that content
 * is sealed, because release 0.1 stored plain content that began with them unchanged. The settings
 * must not decide either, because the content may be older than they are. */
static bool is_sealed(struct op *op, struct slice start)
{
	struct seal_header header;
	size_t missing;
	return seal_has_magic(start) && !seal_read_header(op, start, &header, &missing) &&
	       (!missing || start.len >= FIRST_READ);
}

/* Decrypts and decompresses a complete blob. An ordinary read does not verify the result's
 * SHA-256, because the store below has verified the stored bytes. */
static struct error *open_whole(struct op *op, const struct blob_sealed *sealed, struct blob_id id,
	struct slice bytes, bool checks_sha256, struct slice *ret_content)
{
	struct seal_header header;
	size_t missing;
	if (!is_sealed(op, bytes)) {
		*ret_content = bytes;
		return check_plain(op, sealed, id);
	}
	TRY(seal_read_header(op, bytes, &header, &missing));
	if (missing)
		return op_fail(
			op, ERR_CORRUPT, "content %s is truncated", uuid_text(&op->arena, id.uuid));
	TRY(check_encrypted(op, sealed, id, &header));
	struct seal_span span = seal_span_of(&header, 0, header.size);
	TRY(open_span(op, sealed, id, &header, &span, slice_from(bytes, span.from), ret_content));
	return checks_sha256 ? check_whole(op, id, &header, *ret_content) : NULL;
}

static struct error *read_header(struct op *op, const struct blob_sealed *sealed, struct blob_id id,
	struct slice *inout_start, struct seal_header *ret_header)
{
	size_t missing;
	for (size_t had = 0;; had = inout_start->len) {
		TRY(seal_read_header(op, *inout_start, ret_header, &missing));
		if (!missing)
			return NULL;
		if (had == inout_start->len)
			return op_fail(op, ERR_CORRUPT, "content %s is truncated",
				uuid_text(&op->arena, id.uuid));
		TRY(blob_read(
			sealed->store.below, op, id, 0, inout_start->len + missing, inout_start));
	}
}

static struct error *read_span(struct op *op, const struct blob_sealed *sealed, struct blob_id id,
	const struct seal_span *span, struct slice start, struct slice *ret_frames)
{
	if (span->to <= start.len) {
		*ret_frames = slice_range(start, span->from, span->to);
		return NULL;
	}
	return blob_read(
		sealed->store.below, op, id, span->from, span->to - span->from, ret_frames);
}

/* *ret_is_encrypted describes the header, which may be from the cache. */
static struct error *read_by_header(struct op *op, const struct blob_sealed *sealed,
	struct blob_id id, uint64_t offset, uint64_t length, struct slice *ret_bytes,
	bool *ret_is_encrypted)
{
	struct slice start, frames, content;
	struct seal_header header;
	bool is_known = !op->bypasses_cache && byte_cache_find(sealed->headers, &op->arena, id.uuid,
						       0, UINT64_MAX, &start);
	const uint64_t first = offset ? FIRST_READ : MAX_OF(length, FIRST_READ);
	if (!is_known)
		TRY(blob_read(sealed->store.below, op, id, 0, first, &start));
	*ret_is_encrypted = seal_key_of(start).len;
	/* A read that bypasses the cache is not verified, so its header must not be cached. */
	const bool keeps = !is_known && !op->bypasses_cache;
	if (!is_sealed(op, start)) {
		TRY(check_plain(op, sealed, id));
		if (keeps)
			byte_cache_put(sealed->headers, id.uuid, SLICE(""));
		*ret_bytes = slice_range(slice_from(start, offset), 0, length);
		bool has_all = !is_known && (ret_bytes->len == length || start.len < first);
		return has_all ? NULL
			       : blob_read(sealed->store.below, op, id, offset, length, ret_bytes);
	}
	TRY(read_header(op, sealed, id, &start, &header));
	if (keeps)
		byte_cache_put(sealed->headers, id.uuid, header.bytes);
	TRY(check_encrypted(op, sealed, id, &header));
	uint64_t from = MIN_OF(offset, header.size);
	uint64_t count = MIN_OF(length, header.size - from);
	if (!count) {
		*ret_bytes = SLICE("");
		return NULL;
	}
	struct seal_span span = seal_span_of(&header, from, count);
	TRY(read_span(op, sealed, id, &span, start, &frames));
	TRY(open_span(op, sealed, id, &header, &span, frames, &content));
	if (count == header.size && op->bypasses_cache)
		TRY(check_whole(op, id, &header, content));
	uint64_t skipped = from - (uint64_t)span.first * header.frame_bytes;
	*ret_bytes = slice_range(content, skipped, skipped + count);
	return NULL;
}

/* Nothing authenticates a part of unencrypted content. So the part is served only if the blob has
 * not been encrypted since its header was read. */
static struct error *read_part(struct op *op, const struct blob_sealed *sealed, struct blob_id id,
	uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	struct slice start;
	bool is_encrypted;
	TRY(read_by_header(op, sealed, id, offset, length, ret_bytes, &is_encrypted));
	if (is_encrypted || !keys_of(sealed)->count)
		return NULL;
	TRY(blob_read(sealed->store.below, op, id, 0, SEAL_START_BYTES, &start));
	return seal_key_of(start).len ? op_fail(op, ERR_CORRUPT, "content %s has been encrypted",
						uuid_text(&op->arena, id.uuid))
				      : NULL;
}

static bool is_whole(uint64_t offset, uint64_t length)
{
	return offset == 0 && length == UINT64_MAX;
}

/* Reads whole blobs concurrently, and parts one by one. */
static void read_once(
	struct blob_store *store, struct op *op, struct blob_part *parts, size_t count)
{
	struct blob_part *whole = ARENA_ARRAY(&op->arena, struct blob_part, count);
	size_t whole_count = 0;
	for (size_t i = 0; i < count; i++)
		if (is_whole(parts[i].offset, parts[i].length))
			whole[whole_count++] = (struct blob_part){.id = parts[i].id,
				.length = UINT64_MAX,
				.accepts_xxh3 = !op->bypasses_cache};
	if (whole_count)
		blob_read_many(store->below, op, whole, whole_count);
	for (size_t i = 0, next = 0; i < count; i++) {
		if (!is_whole(parts[i].offset, parts[i].length)) {
			parts[i].err = read_part(op, self(store), parts[i].id, parts[i].offset,
				parts[i].length, &parts[i].bytes);
			continue;
		}
		const struct blob_part *got = &whole[next++];
		parts[i].err = got->err ? got->err
					: open_whole(op, self(store), parts[i].id, got->bytes,
						  op->bypasses_cache, &parts[i].bytes);
	}
}

/* Could the read have failed because the blob was encrypted again? That looks like damage, or the
 * outdated cached header names a key that is no longer in the key file. */
static bool may_be_replaced(struct blob_store *store, struct op *op, const struct blob_part *part)
{
	struct slice header;
	if (!store->encrypter || !part->err)
		return false;
	return part->err->kind == ERR_CORRUPT ||
	       (byte_cache_find(self(store)->headers, &op->arena, part->id.uuid, 0,
			SEAL_START_BYTES, &header) &&
		       seal_key_of(header).len &&
		       !seal_keys_find(keys_of(self(store)), seal_key_of(header)));
}

static void sealed_read_many(
	struct blob_store *store, struct op *op, struct blob_part *parts, size_t count)
{
	read_once(store, op, parts, count);
	for (struct blob_part *part = parts; part != parts + count; part++)
		for (int reads = 1; reads < READS_MAX && may_be_replaced(store, op, part);
			reads++) {
			byte_cache_forget(self(store)->headers, part->id.uuid);
			read_once(store, op, part, 1);
		}
}

static struct error *sealed_remove(struct blob_store *store, struct op *op, struct blob_id id)
{
	byte_cache_forget(self(store)->headers, id.uuid);
	return blob_remove(store->below, op, id);
}

static struct error *sealed_remove_many(
	struct blob_store *store, struct op *op, const struct blob_id *ids, size_t count)
{
	for (size_t i = 0; i < count; i++)
		byte_cache_forget(self(store)->headers, ids[i].uuid);
	return blob_remove_many(store->below, op, ids, count);
}

static void sealed_close(struct blob_store *store)
{
	struct blob_sealed *sealed = self(store);
	blob_store_close(sealed->store.below);
	keyring_done(&sealed->own_ring);
	byte_cache_free(sealed->headers);
	free(sealed);
}

struct error *blob_encrypt_value(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice value, struct slice *ret_stored)
{
	uint8_t digest[SHA256_SIZE];
	*ret_stored = value;
	if (!store->encrypter)
		return NULL;
	sha256_of(value, digest);
	return seal(op, keys_of(self(store->encrypter)), false, id, value,
		slice_of(digest, sizeof(digest)), ret_stored);
}

struct error *blob_decrypt_value(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice stored, struct slice *ret_value)
{
	static const struct keyring empty;
	static const struct blob_sealed without_keys = {.ring = &empty};
	return open_whole(op, store->encrypter ? self(store->encrypter) : &without_keys, id, stored,
		true, ret_value);
}

struct error *blob_keyed_digest(struct blob_store *store, struct op *op, struct slice text,
	uint8_t ret_digest[static SHA256_SIZE])
{
	static const struct seal_key no_key;
	const struct seal_key *key =
		store->encrypter ? keys_of(self(store->encrypter))->items : &no_key;
	struct buf input = buf_in(&op->arena);
	buf_append(&input, SLICE("holdfast keyed digest"));
	buf_append(&input, slice_of(key->id, sizeof(key->id)));
	buf_append(&input, text);

	if (!HMAC(EVP_sha256(), key->bytes, sizeof(key->bytes), (const uint8_t *)input.ptr,
		    input.len, ret_digest, NULL))
		return op_fail(op, ERR_INTERNAL, "cannot compute a keyed digest");
	return NULL;
}

static const struct blob_ops sealed_ops = {
	.name = "sealed",
	.put = sealed_put,
	.read = blob_read_via_many,
	.read_many = sealed_read_many,
	.remove = sealed_remove,
	.remove_many = sealed_remove_many,
	.list = blob_list_below,
	.clean_up = blob_clean_up_below,
	.close = sealed_close,
};

bool blob_sealed_is_wanted(const struct blob_sealed_config *config)
{
	return config->key_file || config->compression != BLOB_PLAIN;
}

struct error *blob_sealed_check(struct op *op, const struct blob_sealed_config *config)
{
	struct seal_keys keys;
	TRY(seal_keys_read(op, config->key_file, &keys));
	seal_keys_wipe(&keys);
	return NULL;
}

struct error *blob_sealed_load_keys(struct op *op)
{
	return keyring_first(&content_keyring)
		       ? NULL
		       : keyring_read(op, &content_keyring, blob_sealed_config.key_file);
}

struct error *blob_sealed_open(struct op *op, const struct blob_sealed_config *config,
	struct blob_store *below, struct blob_store **ret_store)
{
	struct seal_keys own;
	TRY(seal_keys_read(op, config->keyring ? NULL : config->key_file, &own));
	struct blob_sealed *sealed = HEAP_NEW(struct blob_sealed);
	*sealed = (struct blob_sealed){
		.store = {.ops = &sealed_ops,
			.below = below,
			.is_outside_engine = below && below->is_outside_engine,
			.inline_max = below ? below->inline_max : 0},
		.ring = config->keyring ? config->keyring : &sealed->own_ring,
		.headers = byte_cache_new(HEADER_CACHE_BYTES, HEADER_CACHE_BYTES, &header_bytes),
		.compress = config->compression == BLOB_ZSTD,
		.accept_plain = config->accept_plain};
	keyring_use(&sealed->own_ring, &own);
	seal_keys_wipe(&own);
	sealed->store.encrypter = keyring_first(sealed->ring) ? &sealed->store : NULL;
	*ret_store = &sealed->store;
	return NULL;
}

/* ---- Changing the encryption ---- */

static const struct blob_sealed any_form = {.ring = &content_keyring, .accept_plain = true};

static bool needs_reencryption(struct slice start)
{
	const struct seal_keys *keys = keyring_keys(&content_keyring);
	const struct slice name = seal_key_of(start);
	return keys->count && !seal_is_current(keys, start) &&
	       (!name.len || seal_keys_find(keys, name));
}

/* The result is decrypted once as a check, because it is about to replace the only copy. */
static struct error *reencrypt(
	struct op *op, struct blob_id id, struct slice stored, struct slice *ret_renewed)
{
	struct slice content, opened;
	uint8_t digest[SHA256_SIZE];
	TRY(open_whole(op, &any_form, id, stored, true, &content));
	sha256_of(content, digest);
	TRY(seal(op, keyring_keys(&content_keyring), blob_sealed_config.compression == BLOB_ZSTD,
		id, content, slice_of(digest, sizeof(digest)), ret_renewed));
	const struct arena_mark mark = arena_mark(&op->arena);
	TRY(open_whole(op, &any_form, id, *ret_renewed, true, &opened));
	if (!slice_equal(opened, content))
		return op_fail(op, ERR_INTERNAL, "content has changed in its encryption");
	arena_release(&op->arena, mark);
	return NULL;
}

struct error *blob_reencrypt_value(
	struct op *op, struct blob_id id, struct slice stored, struct slice *ret_renewed)
{
	*ret_renewed = SLICE_NONE;
	return needs_reencryption(stored) ? reencrypt(op, id, stored, ret_renewed) : NULL;
}

struct error *blob_open_value(
	struct op *op, struct blob_id id, struct slice stored, struct slice *ret_value)
{
	return open_whole(op, &any_form, id, stored, true, ret_value);
}

struct error *blob_reencrypt(
	struct blob_store *stored, struct op *op, struct blob_id id, uint64_t *ret_bytes)
{
	OP_MODE(op, bypasses_cache, true);
	struct slice bytes, renewed = SLICE_NONE;
	TRY(blob_read(stored, op, id, 0, SEAL_START_BYTES, &bytes));
	if (needs_reencryption(bytes)) {
		TRY(blob_read(stored, op, id, 0, UINT64_MAX, &bytes));
		TRY(reencrypt(op, id, bytes, &renewed));
	}
	*ret_bytes = renewed.len;
	return blob_replace(stored, op, id, renewed);
}

bool blob_forms_agree(struct op *op, struct blob_id id, struct slice first, struct slice second)
{
	return slice_equal(first, second) ||
	       ((seal_key_of(first).len || seal_key_of(second).len) &&
		       !blob_open_value(op, id, first, &first) &&
		       !blob_open_value(op, id, second, &second) && slice_equal(first, second));
}
