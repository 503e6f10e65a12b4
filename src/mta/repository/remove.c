/* Removes mail from repositories, on request and by age. */

#include "base/log.h"
#include "base/metric.h"
#include "storage/engine/reserve.h"
#include "mail/store/content/held_content.h"
#include "mta/repository/internal.h"
#include "mta/repository/undeliverable.h"

METRIC_COUNTER(expired, "repository_expired_total", "Messages deleted by repository.retention");

#define EXPIRED_AT_ONCE 200

static uint64_t retention_ms;

/* clang-format off */
const struct setting repository_settings[] = {
	{"repository.retention", SETTING_DURATION, &retention_ms, .default_value = "30 d", .max = UINT64_C(3650) * 86400000, .reloadable = true,
		.help = "How long mail stays in a repository, rounded up to the end of a day (UTC). 0 keeps it. Mail in errors never expires."},
	{},
};
/* clang-format on */

/* The new row's version is far below that of any delete, so this write cannot bring a deleted mail
 * back. */
struct error *repository_save_recipients(
	struct op *op, struct mail_store *store, const struct repository_mail *mail)
{
	const struct mutation row = {.table = &repository_mail_table,
		.partition = repository_partition(&op->arena, mail->repository, mail->id),
		.key = key_id_row(&op->arena, 0, mail->id),
		.value = repository_encode(&op->arena, mail),
		.version = mail->version + 1};
	return engine_write(mail_store_engine(store), op, &row, 1, DURABLE);
}

/* The content holds are released first. After a crash the mail is then still listed and can be
 * deleted again, whereas a hold without a mail would keep its content for ever. */
struct error *repository_delete(
	struct op *op, struct mail_store *store, const struct repository_mail *mails, size_t count)
{
	USE_DISK_RESERVE(op);
	struct blob_id *ids = ARENA_ARRAY(&op->arena, struct blob_id, count);
	uint64_t now_us = clock_realtime_us();
	if (!count)
		return NULL;
	struct mutations rows = {.arena = &op->arena};
	for (size_t i = 0; i < count; i++) {
		ids[i].uuid = mails[i].id;
		mutations_delete(&rows, &repository_mail_table,
			repository_partition(&op->arena, mails[i].repository, mails[i].id),
			key_id_row(&op->arena, 0, mails[i].id),
			MAX_OF(now_us, mails[i].version + US_PER_S));
	}
	TRY(held_contents_release(op, store, ids, count));
	return engine_write(mail_store_engine(store), op, rows.items, rows.count, DURABLE);
}

struct expiry {
	struct mail_store *store;
	struct engine *engine;
	/* The consistency level of the check that a day is empty. A day is dropped only if no data
	 * centre has mail in it. */
	enum read_level level;
	bool (*goes_on)(void *context);
	void *context;
	uint64_t count;
};

static struct error *forget_bucket(
	struct op *op, struct expiry *e, const struct repository_bucket *bucket)
{
	USE_DISK_RESERVE(op);
	const struct mutation row = {.table = &repository_day_table,
		.partition = key_repository_days(),
		.key = key_repository_day(&op->arena, bucket->day, bucket->name),
		.version = bucket->version,
		.is_delete = true};
	return engine_write(e->engine, op, &row, 1, DURABLE);
}

static struct error *empty_bucket(
	struct op *op, struct expiry *e, const struct repository_bucket *bucket)
{
	struct uuid before = {0};
	for (;;) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct repository_mail *mails;
		size_t count;
		if (!e->goes_on(e->context))
			return op_fail(op, ERR_CANCELLED, "expiry was interrupted");
		TRY(repository_bucket_read(
			op, e->engine, bucket, before, EXPIRED_AT_ONCE, e->level, &mails, &count));
		if (!count)
			return NULL;
		TRY(repository_delete(op, e->store, mails, count));
		e->count += count;
		before = mails[count - 1].id;
		arena_release(&op->arena, mark);
	}
}

/* Deletes the mail of one day once it has expired. The day's own row stays for one more day,
 * because a node whose clock is behind may still add mail. */
static struct error *expire_bucket(
	struct op *op, struct expiry *e, const struct repository_bucket *bucket)
{
	uint64_t now_us = clock_realtime_us(), end_us = (bucket->day + UINT64_C(1)) * US_PER_DAY;
	bool is_undeliverable = slice_equal(bucket->name, SLICE(REPOSITORY_UNDELIVERABLE));
	uint64_t keep_us = (is_undeliverable ? undeliverable_retention_ms : retention_ms) * 1000;
	bool is_closed = end_us + US_PER_DAY <= now_us;
	struct repository_mail *mails;
	size_t count = 0;
	if (keep_us && !slice_equal(bucket->name, SLICE(REPOSITORY_ERRORS))) {
		if (now_us < end_us + keep_us)
			return NULL;
		TRY(empty_bucket(op, e, bucket));
	} else if (is_closed) {
		TRY(repository_bucket_read(
			op, e->engine, bucket, (struct uuid){0}, 1, e->level, &mails, &count));
	}
	return is_closed && !count ? forget_bucket(op, e, bucket) : NULL;
}

static struct error *expire_all(struct op *op, struct expiry *e)
{
	struct repository_bucket *buckets;
	size_t count;
	TRY(repository_buckets(op, e->engine, &buckets, &count));
	for (size_t i = count; i > 0; i--)
		TRY(expire_bucket(op, e, &buckets[i - 1]));
	return NULL;
}

struct error *repositories_expire(
	struct op *op, struct mail_store *store, bool (*goes_on)(void *context), void *context)
{
	struct engine *engine = mail_store_engine(store);
	struct expiry e = {.store = store,
		.engine = engine,
		.level = engine->has_remote_datacenters ? READ_EVERYWHERE : READ_NORMAL,
		.goes_on = goes_on,
		.context = context};
	struct error *err = expire_all(op, &e);
	metric_add(&expired, (int64_t)e.count);
	if (e.count)
		log_info(op, "repository-mail-expired", FIELD_U64("mails", e.count));
	if (err && err->kind != ERR_CANCELLED)
		log_warn(op, "repository-expiry-failed", FIELD_ERROR(op, err));
	return err ? op_wrap(op, err, "the mail repositories") : NULL;
}
