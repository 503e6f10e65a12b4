/* The recorder gathers rows in a buffer, which one background thread writes in batches. */

#include "storage/engine/rows.h"
#include "base/background.h"
#include "users/activity/recorder.h"

#include <stdatomic.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/metric.h"
#include "base/sync.h"
#include "format/text/charset.h"

#define PENDING_MAX MIB(4)
#define BATCH_ROWS 100
#define GATHER_NS (200 * NS_PER_MS)
#define WRITE_TIMEOUT_NS (5 * NS_PER_S)

METRIC_COUNTER(dropped, "activity_dropped_total",
	"Entries of the mail log, last logins and reports that were not stored");
HEALTH_SIGNAL(write_health, HEALTH_STORAGE, 10, "the mail log cannot be written");

struct activity_config activity_config;

/* clang-format off */
const struct setting activity_settings[] = {
	{"activity.mail_log", SETTING_BOOL, &activity_config.logs_mail, .default_value = "yes", .reloadable = true,
		.help = "Keep the addresses, the subject and the outcome of every message for 30 days, for holdfastctl find-mail and the console."},
	{"activity.last_logins", SETTING_BOOL, &activity_config.logs_logins, .default_value = "yes", .reloadable = true,
		.help = "Keep the time and the client address of each user's last login with each protocol and app password for a year."},
	{"activity.reports", SETTING_BOOL, &activity_config.reads_reports, .default_value = "yes", .reloadable = true,
		.help = "Read the DMARC and TLS reports that arrive for a domain's postmaster, and keep their figures for 90 days."},
	{},
};
/* clang-format on */

static struct {
	struct mutex lock;
	struct condition has_changed;
	pthread_t thread;
	struct engine *engine;
	atomic_bool is_open; /* set under the lock */
	struct buf pending;
	uint64_t version;
} recorder = {.lock = MUTEX_INIT};

bool recorder_is_open(void)
{
	return recorder.is_open;
}

void recorder_count_dropped(void)
{
	metric_add(&dropped, 1);
}

void recorder_put(
	const struct table *table, struct slice partition, struct slice key, struct slice value)
{
	AUTO_LOCK(&recorder.lock);
	struct buf *pending = &recorder.pending;
	if (!recorder.is_open || pending->len > PENDING_MAX) {
		recorder_count_dropped();
		return;
	}
	if (!pending->len)
		condition_signal(&recorder.has_changed);
	recorder.version = rows_version_above(recorder.version);
	buf_u8(pending, table->id);
	buf_slice(pending, partition);
	buf_slice(pending, key);
	buf_slice(pending, value);
	buf_u64(pending, recorder.version);
}

/* After a failed write the remaining rows are dropped too, so that an unavailable store does not
 * delay shutdown. */
static void write_rows(struct slice bytes)
{
	AUTO_OP(op, "activity");
	struct error *err = NULL;
	for (struct reader reader = reader_of(bytes); reader.rest.len;) {
		struct mutation rows[BATCH_ROWS];
		size_t count = 0;
		for (; count < BATCH_ROWS && reader.rest.len; count++) {
			struct mutation *row = &rows[count];
			*row = (struct mutation){.table = table_by_id(reader_u8(&reader))};
			row->partition = reader_slice(&reader);
			row->key = reader_slice(&reader);
			row->value = reader_slice(&reader);
			row->version = reader_u64(&reader);
		}
		op.deadline_ns = clock_monotonic_ns() + WRITE_TIMEOUT_NS;
		if (!err)
			err = engine_write(recorder.engine, &op, rows, count, RELAXED);
		metric_add(&dropped, err ? (int64_t)count : 0);
	}
	health_record(&write_health, &op, err);
}

/* Waits for rows and takes all of them. An empty result tells the thread to stop. */
static struct buf take_pending(void)
{
	AUTO_LOCK(&recorder.lock);
	while (recorder.is_open && !recorder.pending.len)
		background_rest(&recorder.has_changed, &recorder.lock, UINT64_MAX);
	uint64_t until_ns = clock_monotonic_ns() + GATHER_NS;
	while (recorder.is_open && background_poll(&recorder.has_changed, &recorder.lock, until_ns))
		continue;
	struct buf taken = recorder.pending;
	recorder.pending = buf_heap();
	return taken;
}

static void *run(void *unused)
{
	for (struct buf rows; (rows = take_pending()).len; buf_done(&rows))
		write_rows(buf_as_slice(&rows));
	return unused;
}

void recorder_start(struct engine *engine)
{
	recorder.engine = engine;
	condition_init(&recorder.has_changed);
	recorder.is_open = true;
	background_start(&recorder.thread, "activity", run, NULL);
}

void recorder_stop(void)
{
	if (!recorder.is_open)
		return;
	mutex_lock(&recorder.lock);
	recorder.is_open = false;
	condition_signal(&recorder.has_changed);
	mutex_unlock(&recorder.lock);
	thread_join(recorder.thread);
	condition_done(&recorder.has_changed);
}

struct slice recorder_text(struct arena *arena, struct slice bytes, size_t max)
{
	struct slice text = bytes.len ? charset_decode(arena, SLICE("utf-8"), bytes) : SLICE("");
	const size_t len = slice_truncate_utf8(text, max).len;
	char *copy = arena_cstr(arena, slice_range(text, 0, len));
	for (size_t i = 0; i < len; i++)
		if ((unsigned char)copy[i] < ' ' || copy[i] == 0x7f)
			copy[i] = ' ';
	return slice_of(copy, len);
}
