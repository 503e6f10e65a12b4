/* Stores content as objects in an S3 bucket, one object for each blob. A read of a whole object
 * verifies its checksum. A clone of the store may use the same bucket, so removing or overwriting
 * content requires that storage/copies finds this store to be the current one. The file also reads
 * and writes the markers under "installation/", and records failures of the bucket for the health
 * report. */

#include "storage/bucket/blob_s3.h"

#include <stdlib.h>

#include "base/health.h"
#include "base/log.h"
#include "storage/blob/blob_defaults.h"
#include "storage/blob/row_checksum.h"
#include "storage/copies/token.h"

HEALTH_SIGNAL(writes_fail, HEALTH_STORAGE, 3,
	"writes to the object store fail, so new mail is refused; check the store, its quota and "
	"the "
	"permissions of s3.access_key",
	.traits = HEALTH_IS_OUTAGE);
HEALTH_SIGNAL(reads_fail, HEALTH_STORAGE, 3,
	"reads from the object store fail; check the store and the permissions of s3.access_key",
	.traits = HEALTH_IS_OUTAGE);
HEALTH_SIGNAL(versioned, HEALTH_STORAGE, 1,
	"the S3 bucket is versioned, so purged mail stays in it as old versions; add a lifecycle "
	"rule that expires noncurrent versions, then set s3.allow_versioning");

#define MARKERS "installation/"
#define MARKERS_MAX 1000

/* A blob is the object "PREFIXxx/ID", where xx is the id's last byte. That spreads the load,
 * because S3 partitions by key prefix and an id starts with a timestamp. The SHA-256 is in the user
 * metadata "sha256". The id is in the metadata too, because an object that was copied over another
 * one would still pass its checksum. */

struct blob_s3 {
	struct blob_store store;
	struct s3 *s3;
	char *prefix;
	struct engine *rows;
	const struct token *token; /* NULL unless the process is a server */
	bool allows_versioning;
	bool is_versioned;
	_Atomic bool last_write_failed, last_read_failed;
};

static struct blob_s3 *self(struct blob_store *store)
{
	return (struct blob_s3 *)store;
}

static struct slice key_of(struct op *op, struct blob_store *store, struct blob_id id)
{
	return slice_printf(&op->arena, "%s%02x/%s", self(store)->prefix, id.uuid.bytes[15],
		uuid_text(&op->arena, id.uuid));
}

static bool parse_name(struct slice name, struct blob_id *ret_id)
{
	return name.len > 3 && AT(name, 2) == '/' && uuid_parse(slice_from(name, 3), &ret_id->uuid);
}

static bool is_blob_name(struct slice name)
{
	struct blob_id id;
	return parse_name(name, &id);
}

static bool id_of(struct blob_store *store, struct slice key, struct blob_id *ret_id)
{
	return parse_name(slice_from(key, strlen(self(store)->prefix)), ret_id);
}

static void record_write(struct op *op, struct blob_store *store, const struct error *err)
{
	self(store)->last_write_failed = err != NULL;
	health_record(&writes_fail, op, err);
}

/* A missing object is no fault of the store. */
static void record_read(struct op *op, struct blob_store *store, const struct error *err)
{
	bool has_failed = err && err->kind != ERR_NOT_FOUND;
	self(store)->last_read_failed = has_failed;
	health_record(&reads_fail, op, has_failed ? err : NULL);
}

static struct error *s3_blob_put(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice content, struct slice sha256, struct mutations *staged)
{
	const struct s3_metadata metadata = {sha256, uuid_text(&op->arena, id.uuid)};
	struct error *err = s3_put(op, self(store)->s3, key_of(op, store, id), content, metadata);
	record_write(op, store, err);
	if (!err)
		return NULL;
	err = op_wrap(op, err, "store content %s", uuid_text(&op->arena, id.uuid));
	if (err->kind == ERR_EXISTS)
		error_reclassify(err, ERR_CORRUPT); /* ids are never reused, so this is damage */
	return err;
}

static struct error *check_whole(
	struct op *op, struct blob_store *store, struct blob_id id, const struct s3_get *get)
{
	uint8_t digest[SHA256_SIZE];
	if (!get->sha256.len && self(store)->rows)
		return row_checksum_verify(op, self(store)->rows, id, get->bytes);
	sha256_of(get->bytes, digest);
	if (!slice_equal(slice_of(digest, sizeof(digest)), get->sha256))
		return op_fail(op, ERR_CORRUPT, "content %s fails its checksum",
			uuid_text(&op->arena, id.uuid));
	return NULL;
}

static bool is_misplaced(const struct s3_get *get, struct blob_id id)
{
	struct blob_id named;
	return uuid_parse(get->id, &named.uuid) && !ID_EQUAL(named, id);
}

/* A short read from offset 0 counts as whole, whatever size the store reported, because the caller
 * will treat it as whole. */
static bool is_whole(const struct s3_get *get)
{
	return !get->offset && (get->bytes.len == get->size || get->bytes.len < get->length);
}

static void s3_blob_read_many(
	struct blob_store *store, struct op *op, struct blob_part *parts, size_t count)
{
	struct s3_get *gets = ARENA_ARRAY(&op->arena, struct s3_get, count);
	for (size_t i = 0; i < count; i++)
		gets[i] = (struct s3_get){.key = key_of(op, store, parts[i].id),
			.offset = parts[i].offset,
			.length = parts[i].length};
	s3_get_many(op, self(store)->s3, gets, count);
	for (size_t i = 0; i < count; i++) {
		/* S3 answers a range request for an empty object with 416 and no checksum. Fetch
		 * the whole object so that it can be verified. */
		if (!gets[i].err && !gets[i].offset && !gets[i].bytes.len && gets[i].length &&
			gets[i].size == UINT64_MAX) {
			gets[i].length = UINT64_MAX;
			s3_get_many(op, self(store)->s3, &gets[i], 1);
		}
		record_read(op, store, gets[i].err);
		parts[i].bytes = slice_range(gets[i].bytes, 0, parts[i].length);
		parts[i].err = gets[i].err;
		if (gets[i].err)
			parts[i].err = op_wrap(op, gets[i].err, "read content %s",
				uuid_text(&op->arena, parts[i].id.uuid));
		else if (is_misplaced(&gets[i], parts[i].id))
			parts[i].err = op_fail(op, ERR_CORRUPT,
				"content %s was stored as " SLICE_FMT,
				uuid_text(&op->arena, parts[i].id.uuid), SLICE_ARG(gets[i].id));
		else if (is_whole(&gets[i]))
			parts[i].err = check_whole(op, store, parts[i].id, &gets[i]);
	}
}

/* Refuses removals unless this store is the current one. A clone may serve mail from the same
 * bucket, and our rows do not show which objects it needs. */
static struct error *require_right_to_remove(struct op *op, struct blob_store *store)
{
	struct clone_state clone_state;
	if (!self(store)->rows)
		return NULL;

	TRY(clone_state_get(op, self(store)->rows, &clone_state));
	const char *reason = clone_state_stops_removals(&op->arena, &clone_state);
	if (reason)
		return op_fail(op, ERR_INVALID, "%s", reason);
	return self(store)->token ? token_require_no_clone(op, self(store)->token) : NULL;
}

/* Overwriting needs the right to remove, because a clone may lack the new key. */
static struct error *s3_blob_replace(
	struct blob_store *store, struct op *op, struct blob_id id, struct slice bytes)
{
	uint8_t digest[SHA256_SIZE];
	if (!bytes.ptr)
		return NULL;
	TRY(require_right_to_remove(op, store));
	sha256_of(bytes, digest);
	return s3_put(op, self(store)->s3, key_of(op, store, id), bytes,
		(struct s3_metadata){slice_of(digest, sizeof(digest)),
			uuid_text(&op->arena, id.uuid), .replaces = true});
}

static struct error *s3_blob_remove(struct blob_store *store, struct op *op, struct blob_id id)
{
	TRY(require_right_to_remove(op, store));
	return s3_remove(op, self(store)->s3, key_of(op, store, id));
}

static struct error *s3_blob_remove_many(
	struct blob_store *store, struct op *op, const struct blob_id *ids, size_t count)
{
	TRY(require_right_to_remove(op, store));
	struct slice *keys = ARENA_ARRAY(&op->arena, struct slice, count);
	for (size_t i = 0; i < count; i++)
		keys[i] = key_of(op, store, ids[i]);
	return s3_remove_many(op, self(store)->s3, keys, count);
}

/* Objects whose names are not blob names are not ours, and are skipped. */
static struct error *s3_blob_list(struct blob_store *store, struct op *op, struct slice after,
	size_t limit, struct blob_id **ret_ids, size_t *ret_count)
{
	struct blob_id last;
	struct slice from = SLICE_NONE;
	bool has_more = true;
	if (after.len && uuid_from_slice(after, &last.uuid))
		from = key_of(op, store, last);
	*ret_ids = ARENA_ARRAY(&op->arena, struct blob_id, limit);
	*ret_count = 0;
	while (has_more && *ret_count < limit) {
		struct slice *keys;
		size_t count;
		TRY(s3_list(op, self(store)->s3, slice_from_cstr(self(store)->prefix), from,
			limit - *ret_count, &keys, &count, &has_more));
		for (size_t i = 0; i < count && *ret_count < limit; i++)
			if (id_of(store, keys[i], &(*ret_ids)[*ret_count]))
				++*ret_count;
		if (count)
			from = keys[count - 1];
	}
	return NULL;
}

static struct error *s3_blob_clean_up(
	struct blob_store *store, struct op *op, uint64_t before_us, size_t *ret_removed)
{
	TRY(require_right_to_remove(op, store));
	return s3_abort_uploads(op, self(store)->s3, slice_from_cstr(self(store)->prefix),
		is_blob_name, before_us, ret_removed);
}

static void s3_blob_close(struct blob_store *store)
{
	s3_free(self(store)->s3);
	free(self(store)->prefix);
	free(store);
}

static const struct blob_ops s3_ops = {
	.name = "s3",
	.put = s3_blob_put,
	.read = blob_read_via_many,
	.read_many = s3_blob_read_many,
	.remove = s3_blob_remove,
	.remove_many = s3_blob_remove_many,
	.list = s3_blob_list,
	.clean_up = s3_blob_clean_up,
	.replace = s3_blob_replace,
	.close = s3_blob_close,
};

/* Keys are signed without escaping, so a prefix may use only characters that have one URL
 * encoding. */
static struct error *check_prefix(struct op *op, struct slice prefix)
{
	for (size_t i = 0; i < prefix.len; i++) {
		char c = AT(prefix, i);
		if (!ascii_is_alpha(c) && !ascii_is_digit(c) && !strchr("/-_.", c))
			return op_fail(op, ERR_INVALID,
				"s3.prefix may contain only letters, digits and /-_.");
	}
	if (prefix.len > 512 || slice_starts_with(prefix, SLICE("/")))
		return op_fail(op, ERR_INVALID, "s3.prefix is too long or begins with a slash");
	return NULL;
}

struct error *blob_s3_open(
	struct op *op, const struct blob_s3_config *config, struct blob_store **ret_store)
{
	struct s3 *s3;
	struct slice prefix = slice_from_cstr(config->prefix ? config->prefix : "");
	TRY(check_prefix(op, prefix));
	TRY(s3_new(op, &config->client, &s3));
	struct blob_s3 *store = HEAP_NEW(struct blob_s3);
	*store = (struct blob_s3){.store = {.ops = &s3_ops, .is_outside_engine = true},
		.s3 = s3,
		.prefix = heap_cstr(prefix),
		.rows = config->rows,
		.allows_versioning = config->allows_versioning};
	*ret_store = &store->store;
	return NULL;
}

/* Lists the prefix "probe/", under which nothing is stored, so that the listing has no delete
 * markers to skip. */
struct error *blob_s3_check(struct op *op, struct blob_store *store)
{
	return s3_check_prefix(
		op, self(store)->s3, slice_printf(&op->arena, "%sprobe/", self(store)->prefix));
}

struct error *blob_s3_check_versioning(struct op *op, struct blob_store *store)
{
	bool is_versioned;
	if (self(store)->allows_versioning)
		return NULL;
	TRY(s3_is_versioned(op, self(store)->s3, &is_versioned));
	if (is_versioned && !self(store)->is_versioned)
		log_warn(op, "bucket-versioned", FIELD_TEXT("problem", versioned.problem));
	self(store)->is_versioned = is_versioned;
	if (is_versioned)
		health_raise(&versioned, "");
	else
		health_clear(&versioned);
	return NULL;
}

/* ---- The right to remove ---- */

static struct error *remove_token(struct op *op, struct blob_store *store, const char *name)
{
	return s3_remove_version(op, self(store)->s3,
		slice_from_cstr(blob_s3_marker_key(op, store, slice_from_cstr(name))));
}

void blob_s3_use_token(struct blob_store *store, struct token *token)
{
	static const struct marker_ops markers = {
		blob_s3_list_markers, blob_s3_put_marker, remove_token};
	if (!store || store->ops != &s3_ops)
		return;

	assert(token->bucket_count < TOKEN_BUCKETS_MAX);
	token->markers = &markers;
	token->buckets[token->bucket_count++] = store;
	self(store)->token = token;
}

struct error *blob_s3_check_removal(struct op *op, struct blob_store *store)
{
	return store && store->ops == &s3_ops ? require_right_to_remove(op, store) : NULL;
}

struct error *blob_s3_remove_probe(struct op *op, struct blob_store *store, struct blob_id id)
{
	return store->ops == &s3_ops ? s3_remove(op, self(store)->s3, key_of(op, store, id))
				     : blob_remove(store, op, id);
}

/* ---- Markers ---- */

const char *blob_s3_marker_key(struct op *op, struct blob_store *store, struct slice name)
{
	struct buf key = buf_in(&op->arena);
	buf_printf(&key, "%s" MARKERS, self(store)->prefix);
	buf_append(&key, name);
	return arena_cstr(&op->arena, buf_as_slice(&key));
}

static struct slice marker_key(struct op *op, struct blob_store *store, const char *name)
{
	return slice_from_cstr(blob_s3_marker_key(op, store, slice_from_cstr(name)));
}

struct error *blob_s3_list_markers(
	struct op *op, struct blob_store *store, struct slice **ret_names, size_t *ret_count)
{
	struct slice prefix = marker_key(op, store, "");
	struct slice after = SLICE_NONE;
	bool has_more = true;
	*ret_names = ARENA_ARRAY(&op->arena, struct slice, MARKERS_MAX);
	*ret_count = 0;
	while (has_more) {
		struct slice *keys;
		size_t count;
		TRY(s3_list(
			op, self(store)->s3, prefix, after, MARKERS_MAX, &keys, &count, &has_more));
		if (count > MARKERS_MAX - *ret_count)
			return op_fail(op, ERR_LIMIT,
				"there are more than %d objects below " SLICE_FMT
				"; only installation markers belong there",
				MARKERS_MAX, SLICE_ARG(prefix));
		for (size_t i = 0; i < count; i++) {
			after = keys[i];
			(*ret_names)[(*ret_count)++] = slice_from(after, prefix.len);
		}
	}
	return NULL;
}

struct error *blob_s3_put_marker(struct op *op, struct blob_store *store, const char *name)
{
	uint8_t digest[SHA256_SIZE];
	sha256_of(SLICE(""), digest);
	return s3_put(op, self(store)->s3, marker_key(op, store, name), SLICE(""),
		(struct s3_metadata){slice_of(digest, sizeof(digest))});
}

struct error *blob_s3_remove_marker(struct op *op, struct blob_store *store, const char *name)
{
	return s3_remove(op, self(store)->s3, marker_key(op, store, name));
}

bool blob_s3_has_failed(struct blob_store *store)
{
	return self(store)->last_write_failed || self(store)->last_read_failed;
}

void blob_s3_retry_failed(struct op *op, struct blob_store *store, const char *name)
{
	if (self(store)->last_write_failed)
		record_write(op, store, blob_s3_put_marker(op, store, name));
	if (self(store)->last_read_failed) {
		struct s3_get get = {.key = marker_key(op, store, name), .length = UINT64_MAX};
		s3_get_many(op, self(store)->s3, &get, 1);
		record_read(op, store, get.err);
	}
}
