#include "mail/store/content/upload_ahead.h"

#include "node/ahead.h"
#include "base/clock.h"
#include "mail/store/content/equal_bodies.h"
#include "mail/store/internal.h"

#define KEPT_NS (300 * NS_PER_S)
/* The limits on unused uploads. The limit per account also bounds the waste of a job that keeps
 * failing. */
#define UPLOADS_MAX 4096
#define ACCOUNT_UPLOADS_MAX (3 * AHEAD_BATCH)

struct early_upload {
	struct account_id account;
	struct blob_id blob;
	uint64_t size;
	uint8_t sha256[SHA256_SIZE];
	uint64_t begun_ns;
	bool is_durable; /* false: the upload failed, but may have stored something */
};

struct batch {
	struct mail_store *store;
	struct account_id account;
	struct slice contents[AHEAD_BATCH];
	struct early_upload uploads[AHEAD_BATCH];
	size_t count;
	uint64_t bytes;
};

bool upload_ahead_is_worthwhile(const struct mail_store *store)
{
	return store->blobs->is_outside_engine && store->blobs->ahead_width > 1;
}

static bool is_young(const struct early_upload *upload)
{
	return clock_boottime_ns() - upload->begun_ns < KEPT_NS;
}

/* Finds a matching upload. Without a digest, only the size is compared. The caller holds the
 * lock. */
static struct early_upload *find_upload(
	struct mail_store *store, struct account_id account, uint64_t size, const uint8_t *sha256)
{
	for (size_t i = 0; i < store->upload_count; i++) {
		struct early_upload *upload = &store->uploads[i];
		if (upload->size == size && ID_EQUAL(upload->account, account) &&
			upload->is_durable && is_young(upload) &&
			(!sha256 || memcmp(upload->sha256, sha256, SHA256_SIZE) == 0))
			return upload;
	}
	return NULL;
}

static bool has_upload(
	struct mail_store *store, struct account_id account, uint64_t size, const uint8_t *sha256)
{
	AUTO_LOCK(&store->lock);
	return find_upload(store, account, size, sha256) != NULL;
}

/* ---- Uploading ---- */

static struct error *upload_one(struct op *op, void *context, size_t index)
{
	const struct batch *batch = context;
	struct mail_store *store = batch->store;
	const struct slice content = batch->contents[index];
	struct early_upload upload = batch->uploads[index];

	struct error *err = blob_put(
		store->blobs, op, upload.blob, content, slice_of(upload.sha256, SHA256_SIZE), NULL);
	upload.is_durable = !err;
	if (err && error_nothing_written(err))
		return err;

	AUTO_LOCK(&store->lock);
	*HEAP_PUSH(store->uploads, store->upload_count) = upload;
	return err;
}

/* Must uploads for this account pause? They also pause after a failure, because the link may be too
 * slow for so many at once. */
static bool must_pause(struct mail_store *store, struct account_id account)
{
	AUTO_LOCK(&store->lock);
	size_t count = 0;
	for (size_t i = 0; i < store->upload_count; i++) {
		if (!ID_EQUAL(store->uploads[i].account, account))
			continue;
		if (!store->uploads[i].is_durable)
			return true;
		count++;
	}
	return count >= ACCOUNT_UPLOADS_MAX || store->upload_count >= UPLOADS_MAX;
}

/* The ids are made here, in the messages' order, because the vault and JMAP break ties by id. */
static void add_content(struct batch *batch, struct slice content)
{
	struct early_upload upload = {
		.account = batch->account, .size = content.len, .begun_ns = clock_boottime_ns()};
	upload.blob = blob_new_id(batch->store->blobs, content.len);
	sha256_of(content, upload.sha256);
	if (has_upload(batch->store, batch->account, content.len, upload.sha256))
		return;

	batch->uploads[batch->count] = upload;
	batch->contents[batch->count++] = content;
	batch->bytes += content.len;
}

static struct error *upload_batch(struct op *op, struct batch *batch)
{
	struct quota quota;
	TRY(mailbox_quota(op, batch->store, batch->account, &quota));
	if ((quota.limit_bytes && quota.used_bytes + batch->bytes > quota.limit_bytes) ||
		(quota.limit_count && quota.used_count + batch->count > quota.limit_count))
		return NULL;
	return ahead_each(op, batch->store->blobs->ahead_width, batch->count, upload_one, batch);
}

void upload_ahead(struct op *op, struct mail_store *store, struct account_id account,
	const struct slice *contents, size_t count, bool is_restore)
{
	if (!upload_ahead_is_worthwhile(store) || store->is_stopping || must_pause(store, account))
		return;

	/* Skip messages that are large enough for deduplication, because their body is stored apart
	 * from their header, or not stored again at all. */
	uint64_t largest = AHEAD_MESSAGE_MAX, reserved = 0;
	if (deduplicates_bodies && mail_settings.share_min_bytes && !is_restore)
		largest = MIN_OF(largest, mail_settings.share_min_bytes);

	struct batch batch = {store, account};
	for (size_t i = 0; i < MIN_OF(count, AHEAD_BATCH); i++)
		if (contents[i].len > store->blobs->inline_max && contents[i].len <= largest &&
			ahead_reserve(&reserved, AHEAD_COST(contents[i].len)))
			add_content(&batch, contents[i]);

	const uint64_t deadline_ns = ahead_shorten_deadline(op);
	const struct error *err = batch.count > 1 ? upload_batch(op, &batch) : NULL;
	op->deadline_ns = deadline_ns;
	if (err)
		ahead_report_failure(op, err);
	ahead_release(reserved);
}

/* ---- Using ---- */

bool upload_ahead_take(struct mail_store *store, struct account_id account, struct slice content,
	struct blob_id *ret_blob, uint64_t *ret_begun_ns)
{
	uint8_t sha256[SHA256_SIZE];
	if (!upload_ahead_is_worthwhile(store) || !has_upload(store, account, content.len, NULL))
		return false;
	sha256_of(content, sha256);

	AUTO_LOCK(&store->lock);
	struct early_upload *upload = find_upload(store, account, content.len, sha256);
	if (!upload)
		return false;
	*ret_blob = upload->blob;
	*ret_begun_ns = upload->begun_ns;
	*upload = store->uploads[--store->upload_count];
	return true;
}

struct slice upload_ahead_expire(struct arena *arena, struct mail_store *store, bool takes_all)
{
	const struct account_id nobody = {0};
	struct buf detail = buf_in(arena);
	AUTO_LOCK(&store->lock);
	for (size_t i = store->upload_count; i-- > 0;) {
		struct early_upload *upload = &store->uploads[i];
		if (is_young(upload) && !takes_all)
			continue;

		/* The candidate's message id is the blob's id. It names no account, because an
		 * account's content would stay for the vault's retention, even after a purge. */
		buf_append(&detail, ID_SLICE(upload->blob));
		buf_append(&detail, ID_SLICE(upload->blob));
		buf_append(&detail, ID_SLICE(nobody));
		*upload = store->uploads[--store->upload_count];
	}
	return buf_as_slice(&detail);
}
