/* The content store is a stack of layers, which content_open builds from the bottom: the primary
 * store, an optional fallback store, verification, inline content, compression and encryption, and
 * a cache if the store is remote. Verification, inline content and decompression are present
 * whatever the settings say, because another node or an earlier configuration may have written
 * content that needs them. */

#include "programs/runtime/content.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "programs/runtime/app_settings.h"
#include "storage/blob/blob_by_size.h"
#include "storage/blob/blob_cache.h"
#include "storage/blob/blob_inline.h"
#include "storage/bucket/blob_owner.h"
#include "storage/bucket/blob_s3.h"
#include "storage/blob/blob_sealed.h"
#include "storage/blob/blob_verified.h"
#include "storage/engine/rocksdb/rocksdb.h"
#include "storage/blob/seal.h"
#include "storage/blob/blob_fallback.h"
#include "storage/copies/store_record.h"

HEALTH_SIGNAL(s3_fails, HEALTH_STORAGE, 2,
	"the object store is unavailable or refuses access, so message content cannot be stored or "
	"read; check the store, s3.endpoint and s3.access_key",
	.traits = HEALTH_IS_OUTAGE);
HEALTH_SIGNAL(claim_fails, HEALTH_STORAGE, 3,
	"the owner of the object store cannot be checked, so no orphans are collected");
HEALTH_SIGNAL(folder_fails, HEALTH_STORAGE, 2,
	"the folder of content files is not writable; check the disk and the permissions of the "
	"data directory",
	.traits = HEALTH_IS_OUTAGE | HEALTH_IS_LOCAL);

HEALTH_SIGNAL(fallback_fails, HEALTH_STORAGE, 2,
	"the fallback bucket is unavailable, so older mail cannot be read or removed; check the "
	"section fallback_s3",
	.traits = HEALTH_IS_OUTAGE);

#define PROBES_PER_VERSIONING_CHECK 60

/* How long the start-up check waits for the object store. */
#define CHECK_NS (5 * NS_PER_S)

uint64_t content_cache_bytes;
uint64_t content_inline_max;

const char *const content_compressions[] = {[BLOB_PLAIN] = "none", [BLOB_ZSTD] = "zstd", NULL};

const char *const content_fallbacks[] = {
	[FALLBACK_NONE] = "none", [FALLBACK_DATABASE] = "database", [FALLBACK_S3] = "s3", NULL};
int content_fallback;

static const char *bucket_name(struct arena *arena, const struct blob_s3_config *config)
{
	return arena_printf(arena, NEED_BUCKET "%s/%s", config->client.bucket,
		config->prefix ? config->prefix : "");
}

const char *content_name(struct arena *arena, enum content_store store)
{
	return store == CONTENT_S3 ? bucket_name(arena, &blob_s3_config) : NEED_ROWS;
}

const char *content_fallback_name(struct arena *arena)
{
	if (content_fallback == FALLBACK_S3)
		return bucket_name(arena, &blob_fallback_s3_config);
	return content_fallback ? NEED_ROWS : NULL;
}

/* Opens the fallback bucket, with the timeouts and limits of the section s3. */
static struct error *open_fallback_s3(
	struct op *op, struct engine *engine, struct blob_store **ret_blobs)
{
	struct blob_s3_config config = blob_fallback_s3_config;
	struct s3_config *s3 = &config.client;
	if (!s3->endpoint || !s3->bucket ||
		!((s3->access_key && s3->secret_file) || s3->credentials_file || s3->token_file))
		return op_fail(op, ERR_INVALID,
			"s3 requires an endpoint, a bucket and credentials in the section "
			"fallback_s3");

	s3->connect_ms = blob_s3_config.client.connect_ms;
	s3->stall_ms = blob_s3_config.client.stall_ms;
	s3->tries = blob_s3_config.client.tries;
	s3->parallel = blob_s3_config.client.parallel;
	s3->part_bytes = blob_s3_config.client.part_bytes;
	s3->reloaded = &blob_fallback_s3_config.client;
	config.rows = engine;
	return blob_s3_open(op, &config, ret_blobs);
}

/* Refuses a fallback with the same name and prefix as the primary store, even at another endpoint.
 * Two endpoints may lead to one bucket, which emptying the fallback would destroy. */
static struct error *check_fallback(struct op *op, enum content_store store)
{
	struct blob_store *blobs = NULL;
	if (content_fallback == FALLBACK_S3)
		TRY(open_fallback_s3(op, NULL, &blobs));
	blob_store_close(blobs);

	const char *name = content_fallback_name(&op->arena);
	if (name && strcmp(name, content_name(&op->arena, store)) == 0)
		return op_fail(op, ERR_INVALID,
			"names the same store as content.store; two buckets must differ in name or "
			"prefix");
	return NULL;
}

static struct error *check_s3(struct op *op, const char **ret_setting)
{
	const struct s3_config *s3 = &blob_s3_config.client;
	const struct {
		const char *setting;
		const char *value;
	} needed[] = {{"s3.endpoint", s3->endpoint}, {"s3.bucket", s3->bucket},
		{"s3.access_key", s3->access_key}, {"s3.secret_file", s3->secret_file}};
	int sources = (s3->credentials_file != NULL) + (s3->token_file != NULL);
	*ret_setting = s3->credentials_file ? "s3.credentials_file" : "s3.web_identity_token_file";
	if (sources + (s3->access_key || s3->secret_file) > 1)
		return op_fail(op, ERR_INVALID,
			"set only one of s3.access_key, s3.credentials_file and "
			"s3.web_identity_token_file");
	for (size_t i = 0; i < ARRAY_SIZE(needed) - (sources ? 2 : 0); i++) {
		*ret_setting = needed[i].setting;
		if (!needed[i].value)
			return op_fail(op, ERR_INVALID, "is required when content.store is s3");
	}
	struct blob_store *blobs;
	*ret_setting = "content.store";
	TRY(blob_s3_open(op, &blob_s3_config, &blobs));
	blob_store_close(blobs);
	return NULL;
}

struct error *content_check(struct op *op, enum content_store store, const char **ret_setting)
{
	if (store == CONTENT_S3)
		TRY(check_s3(op, ret_setting));
	*ret_setting = "content.fallback_store";
	TRY(check_fallback(op, store));
	*ret_setting = "content.key_file";
	return blob_sealed_check(op, &blob_sealed_config);
}

static struct error *open_s3(struct op *op, struct engine *engine, struct content_source *source,
	struct blob_store **ret_blobs)
{
	struct blob_store *blobs;
	struct blob_s3_config config = blob_s3_config;
	config.client.reloaded = &blob_s3_config.client;
	config.rows = engine;
	TRY(blob_s3_open(op, &config, &blobs));
	AUTO_OP(check, "content check");
	check.deadline_ns = clock_monotonic_ns() + CHECK_NS;
	struct error *err = blob_s3_check(&check, blobs);
	if (err && (err->kind == ERR_DENIED || err->kind == ERR_NOT_FOUND)) {
		blob_store_close(blobs);
		return op_error_certain(op_error_copy(op, err));
	}
	if (err) {
		log_warn(&check, "content-store-unavailable", FIELD_ERROR(&check, err));
		health_raise(&s3_fails, error_chain(&check.arena, err));
	}
	source->was_unavailable = err != NULL;
	source->s3 = blobs;
	source->owner = blob_owner_new(blobs, engine);
	*ret_blobs = blobs;
	return NULL;
}

/* Opens a store that keeps large content in files. It is only for a single node, because other
 * nodes cannot read the files. */
static struct error *open_local(struct op *op, uint64_t large, const struct data_directory *data,
	struct engine *engine, struct content_source *source, struct blob_store **ret_blobs)
{
	struct blob_store *files;
	const char *folder = data_directory_file(&op->arena, data, DATA_CONTENT);
	TRY(blob_file_open(op, folder, rocksdb_limits.min_free_bytes, &files));
	source->folder = heap_cstr(slice_from_cstr(folder));
	*ret_blobs = blob_by_size_new(blob_engine_new(engine), files, large);
	return NULL;
}

static struct error *open_store(struct op *op, enum content_store store,
	const struct data_directory *data, struct engine *engine, struct content_source *source,
	struct blob_store **ret_blobs)
{
	switch (store) {
	case CONTENT_FILE:
		return open_local(op, 0, data, engine, source, ret_blobs);
	case CONTENT_S3:
		return open_s3(op, engine, source, ret_blobs);
	case CONTENT_ENGINE:
	case CONTENT_CASSANDRA:
	case CONTENT_POSTGRESQL:
		break;
	}
	if (!engine->is_shared)
		return open_local(op, BLOB_LARGE, data, engine, source, ret_blobs);
	*ret_blobs = blob_engine_new(engine);
	return NULL;
}

static struct error *add_fallback(struct op *op, const struct data_directory *data,
	struct engine *engine, struct content_source *source, struct blob_store **inout_blobs)
{
	if (content_fallback == FALLBACK_S3) {
		TRY(open_fallback_s3(op, engine, &source->fallback));
		source->fallback->owner = source->fallback_owner =
			blob_owner_new(source->fallback, engine);
	} else if (content_fallback == FALLBACK_DATABASE && source->s3) {
		TRY(open_store(op, CONTENT_ENGINE, data, engine, source, &source->fallback));
	}
	if (source->fallback)
		*inout_blobs = blob_fallback_new(*inout_blobs, source->fallback);
	return NULL;
}

struct error *content_open(struct op *op, enum content_store store,
	const struct data_directory *data, struct engine *engine, struct content_source *source,
	struct blob_store **ret_blobs)
{
	struct blob_store *blobs = NULL;
	TRY(data_directory_raise_format(op, data));
	TRY(open_store(op, store, data, engine, source, &blobs));
	source->primary = blobs;
	struct error *err = add_fallback(op, data, engine, source, &blobs);
	blobs = blob_verified_new(blobs, engine);
	/* This layer is below compression and encryption, so those apply to inline content too. It
	 * is always present, to read content that was stored under another limit. */
	blobs = blob_inline_new(blobs, engine, content_inline_max);
	source->stored = blobs;
	/* This layer is always present too, because another node or an earlier configuration may
	 * have compressed content. */
	err = err ? err : blob_sealed_open(op, &blob_sealed_config, blobs, &blobs);
	if (err) {
		blob_store_close(blobs);
		return err;
	}
	/* Only a remote store gets a cache. Local stores have the caches of RocksDB and the
	 * kernel. */
	bool is_far = store == CONTENT_S3 || engine->is_shared;
	*ret_blobs =
		is_far && content_cache_bytes ? blob_cache_new(blobs, content_cache_bytes) : blobs;
	(*ret_blobs)->ahead_width = is_far ? blob_s3_config.client.parallel : 0;
	(*ret_blobs)->owner = source->owner;
	(*ret_blobs)->encrypter = blobs->encrypter;
	return NULL;
}

void content_source_done(struct content_source *source)
{
	blob_owner_free(source->owner);
	blob_owner_free(source->fallback_owner);
	free(source->folder);
}

struct error *content_claim(struct op *op, struct content_source *source)
{
	AUTO_OP(claim, "content check");
	if (!source->owner || source->was_unavailable)
		return NULL;
	struct error *err = blob_owner_claim(&claim, source->owner, NULL);
	if (err && err->kind == ERR_INVALID)
		return op_error_copy(op, err);
	if (err)
		log_warn(&claim, "content-store-unclaimed", FIELD_ERROR(&claim, err));
	return NULL;
}

/* ---- Health ---- */

static bool probe_folder(struct op *op, const char *folder)
{
	struct error *err = NULL;
	const char *inside = arena_printf(&op->arena, "%s/.", folder);
	if (faccessat(AT_FDCWD, inside, R_OK | W_OK | X_OK, AT_EACCESS) != 0)
		err = op_fail(op, ERR_UNAVAILABLE, "%s: %s", folder, strerror(errno));
	health_record(&folder_fails, op, err);
	return !err;
}

/* Checks the bucket's versioning now and then. A failure is only logged, because credentials
 * commonly lack the permission to ask. */
static void check_versioning(struct op *op, struct content_source *source)
{
	if (source->probes++ % PROBES_PER_VERSIONING_CHECK)
		return;
	op->deadline_ns = clock_monotonic_ns() + CHECK_NS;
	struct error *err = blob_s3_check_versioning(op, source->s3);
	if (err && source->probes == 1)
		log_info(op, "bucket-versioning-unknown", FIELD_ERROR(op, err));
}

static struct error *check_owner(
	struct op *op, struct blob_owner *owner, const _Atomic bool *is_stopping)
{
	struct error *err = blob_owner_claim(op, owner, is_stopping);
	if (err)
		return err->kind == ERR_INVALID ? NULL : err; /* ERR_INVALID has its own finding */
	TRY(blob_owner_end_copy(op, owner));

	/* Verification stops after CHECK_NS and continues in the next probe, so that a large store
	 * does not delay the other checks. */
	uint64_t until_ns = clock_monotonic_ns() + CHECK_NS;
	for (bool more = true; more && !*is_stopping && clock_monotonic_ns() < until_ns;) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(blob_owner_verify(op, owner, &more));
		arena_release(&op->arena, mark);
	}
	return NULL;
}

static bool probe_s3(struct op *op, struct content_source *source, const _Atomic bool *is_stopping)
{
	op->deadline_ns = clock_monotonic_ns() + CHECK_NS;
	struct error *err = blob_s3_check(op, source->s3);
	health_record(&s3_fails, op, err);
	if (err || *is_stopping)
		return !err;
	/* A settled bucket's owner markers are checked only once per period, because listing them
	 * can be slow in a versioned bucket. Removals do not rely on this check. */
	if (!blob_owner_is_settled(source->owner) || clock_monotonic_ns() >= source->owner_due_ns) {
		err = check_owner(op, source->owner, is_stopping);
		health_record(&claim_fails, op, err);
		source->owner_due_ns =
			clock_monotonic_ns() + app_config.token_period_ms * NS_PER_MS;
	}
	if (!err && !*is_stopping)
		check_versioning(op, source);
	return !err;
}

bool content_probe(struct content_source *source, const _Atomic bool *is_stopping)
{
	AUTO_OP(op, "content probe");
	if (source->fallback_owner) {
		op.deadline_ns = clock_monotonic_ns() + CHECK_NS;
		health_record(&fallback_fails, &op, blob_s3_check(&op, source->fallback));
	}
	if (source->s3)
		return probe_s3(&op, source, is_stopping);
	return !source->folder || probe_folder(&op, source->folder);
}
