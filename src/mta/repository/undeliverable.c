/* Limits how much undeliverable mail is added each day. Dropping old mail instead would let a flood
 * fill the day's partition with tombstones. */

#include "mta/repository/undeliverable.h"

#include <stdatomic.h>

#include "base/health.h"
#include "mta/repository/internal.h"

/* Every mail counts as at least this size, which also limits the number of mails. */
#define CHARGE_MIN KIB(64)
#define FULL_FOR_NS (60 * NS_PER_S)

HEALTH_SIGNAL(dropping, HEALTH_REPOSITORIES, 1,
	"mail that can be neither delivered nor returned was dropped in the last day; raise "
	"repository.undeliverable_per_day, unless it is junk",
	.lasts_ns = 86400 * NS_PER_S);

uint64_t undeliverable_retention_ms;
static uint64_t bytes_per_day;
/* Caches that the day is full, so that a flood does not read the day's rows for each mail. */
static _Atomic uint64_t full_until_ns;

/* clang-format off */
const struct setting undeliverable_settings[] = {
	{"repository.undeliverable_retention", SETTING_DURATION, &undeliverable_retention_ms, .default_value = "7 d", .min = 1, .max = UINT64_C(365) * 86400000, .reloadable = true,
		.help = "How long the repository undeliverable keeps failed mail that cannot be returned, rounded up to the end of a day (UTC)."},
	{"repository.undeliverable_per_day", SETTING_BYTES, &bytes_per_day, .default_value = "64 MiB", .max = MIB(512), .reloadable = true,
		.help = "How much the repository undeliverable takes in a day; further mail is dropped. A mail counts as at least 64 KiB."},
	{},
};
/* clang-format on */

static struct error *measure_today(struct op *op, struct mail_store *store, uint64_t *ret_bytes)
{
	const struct repository_bucket today = {.name = SLICE(REPOSITORY_UNDELIVERABLE),
		.day = repository_day_of(clock_realtime_us())};
	struct repository_mail *mails;
	size_t count;
	*ret_bytes = 0;
	TRY(repository_bucket_read(op, mail_store_engine(store), &today, (struct uuid){0},
		bytes_per_day / CHARGE_MIN + 1, READ_NORMAL, &mails, &count));
	for (size_t i = 0; i < count; i++)
		*ret_bytes += MAX_OF(mails[i].envelope.size, CHARGE_MIN);
	return NULL;
}

static struct error *keep(struct op *op, struct mail_store *store,
	const struct repository_mail *mail, bool *ret_is_kept)
{
	struct arena_mark mark = arena_mark(&op->arena);
	uint64_t used;
	*ret_is_kept = false;
	if (clock_monotonic_ns() < full_until_ns)
		return NULL;
	TRY(op_release(op, mark, measure_today(op, store, &used)));
	if (used + CHARGE_MIN > bytes_per_day)
		full_until_ns = clock_monotonic_ns() + FULL_FOR_NS;
	*ret_is_kept = used + MAX_OF(mail->content.len, CHARGE_MIN) <= bytes_per_day;
	return *ret_is_kept
		       ? repository_store(op, store, SLICE(REPOSITORY_UNDELIVERABLE), mail, NULL)
		       : NULL;
}

struct error *repository_keep_undeliverable(struct op *op, struct mail_store *store,
	const struct repository_mail *mail, bool *ret_is_kept)
{
	TRY(keep(op, store, mail, ret_is_kept));
	if (!*ret_is_kept && bytes_per_day)
		health_raise(&dropping, "the log has the event queue-unreturnable for each");
	return NULL;
}
