/* Stores and finds uploads. Their content is released to garbage collection at once, so the grace
 * period protects it and nothing has to run when an upload expires. */

#include "front/jmap/blob/uploads.h"

#include "base/clock.h"
#include "base/metric.h"
#include "storage/engine/rows.h"
#include "storage/blob/blob.h"
#include "front/jmap/blob/blob.h"
#include "mail/store/content/held_content.h"
#include "storage/bucket/blob_s3.h"
#include "storage/schema/upload.h"

#define UPLOADS_MAX 1000 /* per user */
/* A scan reads more rows than UPLOADS_MAX, because simultaneous uploads do not see each other and
 * can exceed that limit. */
#define SCAN_MAX (UPLOADS_MAX + 100)
#define DAY_MS UINT64_C(86400000)

METRIC_COUNTER(evicted, "jmap_uploads_evicted_total",
	"JMAP uploads removed before their expiry to make room for newer ones");

static uint64_t lifetime_ms = DAY_MS;
static uint64_t quota_bytes = MIB(500);

/* clang-format off */
const struct setting jmap_blob_settings[] = {
	{"jmap.upload_lifetime", SETTING_DURATION, &lifetime_ms, .default_value = "1 d", .min = DAY_MS / 24, .max = UPLOAD_DAYS_MAX * DAY_MS, .reloadable = true,
		.help = "How long an upload can be used. A shorter content.grace takes precedence."},
	{"jmap.upload_quota", SETTING_BYTES, &quota_bytes, .default_value = "500 MiB", .min = KIB(1), .max = UINT64_C(1) << 40, .reloadable = true,
		.help = "Total size of one user's uploads. A new upload displaces the oldest ones."},
	{},
};
/* clang-format on */

static struct error *write_row(struct op *op, struct mail_store *store, struct account_id user,
	struct blob_id id, const struct upload *upload)
{
	return rows_put(mail_store_engine(store), op, &upload_table, key_id(&op->arena, user.uuid),
		key_id_row(&op->arena, 0, id.uuid), &upload_row, upload,
		blob_put_us(id) + !upload->until_us);
}

/* The row is overwritten, not deleted, so that scans meet no tombstones. */
static struct error *evict(
	struct op *op, struct mail_store *store, struct account_id user, struct slice key)
{
	struct blob_id id;
	if (!uuid_from_slice(slice_from(key, 1), &id.uuid))
		return op_fail(op, ERR_CORRUPT, "an upload has a key of %zu bytes", key.len);
	TRY(write_row(op, store, user, id, &(struct upload){0}));
	metric_add(&evicted, 1);

	/* The content has been a candidate for garbage collection since its upload, so a deferred
	 * removal still happens later. */
	struct error *err = blob_remove(mail_store_blobs(store), op, id);
	return blob_s3_removal_is_deferred(err) ? NULL : err;
}

/* Returns the key below which all uploads have expired. */
static struct slice oldest_key(struct arena *arena, uint64_t now_us)
{
	struct uuid id = {0};
	uint64_t ms = now_us / 1000 - UPLOAD_DAYS_MAX * DAY_MS;
	for (int i = 5; i >= 0; i--, ms >>= 8)
		id.bytes[i] = (uint8_t)ms;
	return key_id_row(arena, 0, id);
}

static struct error *make_room(
	struct op *op, struct mail_store *store, struct account_id user, uint64_t bytes)
{
	struct engine_rows rows;
	uint64_t now_us = clock_realtime_us();
	size_t count = 1;
	TRY(engine_scan(mail_store_engine(store), op, &upload_table, key_id(&op->arena, user.uuid),
		oldest_key(&op->arena, now_us), SLICE_NONE, SCAN_MAX, true, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		struct upload upload;
		struct error *err = row_decode(op, &upload_row, rows.rows[i].value, &upload);
		if (engine_skip_damaged(op, &upload_table, err))
			continue;
		TRY(err);
		if (upload.until_us <= now_us)
			continue;
		bytes += upload.size;
		if (++count > UPLOADS_MAX || bytes > quota_bytes)
			TRY(evict(op, store, user, rows.rows[i].key));
	}
	return NULL;
}

struct error *upload_add(struct op *op, struct mail_store *store, struct account_id user,
	struct account_id account, struct slice content, struct blob_id *ret_id)
{
	const struct upload upload = {.account_id = account.uuid,
		.size = content.len,
		.until_us =
			clock_realtime_us() + 1000 * MIN_OF(lifetime_ms, mail_settings.grace_ms),
		.sha256 = held_content_checksum(&op->arena, content)};
	struct mutations unused_hold = {.arena = &op->arena};
	TRY(make_room(op, store, user, content.len));
	TRY(held_content_put(op, store, content, upload.until_us, &unused_hold, ret_id));
	TRY(held_content_release(op, store, *ret_id));
	return write_row(op, store, user, *ret_id, &upload);
}

struct error *upload_check(struct op *op, struct mail_store *store, struct account_id user,
	struct account_id account, struct blob_id id, uint64_t *ret_size, struct slice *ret_sha256)
{
	struct upload upload = {0};
	bool is_found;
	TRY(rows_get(mail_store_engine(store), op, &upload_table, key_id(&op->arena, user.uuid),
		key_id_row(&op->arena, 0, id.uuid), &upload_row, &is_found, &upload));
	if (upload.until_us <= clock_realtime_us() || !uuid_equal(upload.account_id, account.uuid))
		return op_fail(op, ERR_NOT_FOUND, "No such blob");
	*ret_size = upload.size;
	*ret_sha256 = upload.sha256;
	return NULL;
}
