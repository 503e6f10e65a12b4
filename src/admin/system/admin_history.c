/* Samples some metrics every PERIOD_S seconds, and keeps six hours of samples in memory for the
 * console's charts. A restart loses the samples; for a longer history, scrape /metrics. */

#include <math.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/metric.h"
#include "base/periodic.h"
#include "admin/admin_private.h"

#define PERIOD_S 10
#define SAMPLES (6 * 3600 / PERIOD_S)
#define POINTS_MAX 360
#define MINUTES_DEFAULT 60
#define MINUTES_MAX (SAMPLES * PERIOD_S / 60)

enum series_kind { SERIES_RATE, SERIES_GAUGE, SERIES_P50, SERIES_P99 };

static const struct {
	const char *name, *unit;
	enum series_kind kind;
	const char *metric;
	const char *help;
} series[] = {
	{"deliveries", "1/s", SERIES_RATE, "holdfast_deliveries_total", "Messages delivered"},
	{"changes", "1/s", SERIES_RATE, "holdfast_commit_changes_total", "Changes committed"},
	{"commands", "1/s", SERIES_RATE, "holdfast_commands_total", "Client commands"},
	{"wrong_passwords", "1/s", SERIES_RATE, "holdfast_auth_failures_total", "Failed logins"},
	{"indexed", "1/s", SERIES_RATE, "holdfast_index_documents_total", "Messages indexed"},
	{"commit_p50", "ms", SERIES_P50, "holdfast_commit_seconds", "Commit latency, median"},
	{"commit_p99", "ms", SERIES_P99, "holdfast_commit_seconds", "Commit latency, p99"},
	{"step_p99", "ms", SERIES_P99, "holdfast_session_step_seconds", "Command latency, p99"},
	{"index_lag_p99", "ms", SERIES_P99, "holdfast_index_lag_seconds", "Indexing delay, p99"},
	{"sessions", "", SERIES_GAUGE, "holdfast_sessions", "Open sessions"},
	{"uncertain", "", SERIES_GAUGE, "holdfast_ledger_entries",
		"Writes with an unknown outcome"},
	{"accounts_owed", "", SERIES_GAUGE, "holdfast_projection_accounts_owed",
		"Accounts with pending projections"},
	{"index_waiting", "", SERIES_GAUGE, "holdfast_index_accounts_waiting",
		"Accounts waiting for indexing"},
};
#define SERIES_COUNT ARRAY_SIZE(series)

struct admin_history {
	struct periodic job;
	/* Only the sampling thread uses the next two fields. */
	int64_t last_values[SERIES_COUNT];
	uint64_t last_buckets[SERIES_COUNT][METRIC_BUCKETS];

	struct mutex lock;
	/* `lock` protects the remaining fields. */
	float values[SERIES_COUNT][SAMPLES]; /* a ring buffer; NAN: no value */
	size_t count, next;
	uint64_t until_us; /* of the last sample */
};

/* ---- Sampling ---- */

static float quantile(struct admin_history *history, size_t i, const struct metric *metric)
{
	uint64_t now[METRIC_BUCKETS];
	uint64_t since[METRIC_BUCKETS];
	metric_buckets(metric, now);
	for (size_t k = 0; k < METRIC_BUCKETS; k++) {
		since[k] = now[k] - history->last_buckets[i][k];
		history->last_buckets[i][k] = now[k];
	}
	uint64_t us = metric_quantile_us(since, series[i].kind == SERIES_P50 ? 0.5 : 0.99);
	return us ? (float)us / 1000 : NAN;
}

static float sample(struct admin_history *history, size_t i)
{
	const struct metric *metric = metric_find(series[i].metric);
	if (!metric)
		return NAN;
	int64_t value = metric_value(metric);
	int64_t since = value - history->last_values[i];
	history->last_values[i] = value;
	switch (series[i].kind) {
	case SERIES_GAUGE:
		return (float)value;
	case SERIES_RATE:
		return (float)since / PERIOD_S;
	case SERIES_P50:
	case SERIES_P99:
		break;
	}
	return quantile(history, i, metric);
}

/* The first call only sets the baseline for rates and quantiles. */
static void take_samples(struct admin_history *history, bool is_first)
{
	float values[SERIES_COUNT];
	for (size_t i = 0; i < SERIES_COUNT; i++)
		values[i] = sample(history, i);
	if (is_first)
		return;
	AUTO_LOCK(&history->lock);
	for (size_t i = 0; i < SERIES_COUNT; i++)
		history->values[i][history->next] = values[i];
	history->next = (history->next + 1) % SAMPLES;
	history->count += history->count < SAMPLES;
	history->until_us = clock_realtime_us();
}

static struct error *keep_history(struct op *op, void *history, uint64_t *ret_pause_ns)
{
	take_samples(history, false);
	*ret_pause_ns = PERIOD_S * NS_PER_S;
	return NULL;
}

struct admin_history *admin_history_start(void)
{
	struct admin_history *history = HEAP_NEW(struct admin_history);
	memset(history, 0, sizeof(*history));
	mutex_init(&history->lock);
	take_samples(history, true);
	periodic_start(&history->job, "history", PERIOD_S * NS_PER_S, keep_history, history);
	return history;
}

void admin_history_stop(struct admin_history *history)
{
	if (!history)
		return;
	periodic_stop(&history->job);
	mutex_done(&history->lock);
	free(history);
}

/* ---- Responses ---- */

/* Returns the mean of `width` adjacent samples, starting `back` samples before the latest. */
static json_t *point(const struct admin_history *history, size_t i, size_t back, size_t width)
{
	double sum = 0;
	size_t known = 0;
	for (size_t k = back; k < back + width && k < history->count; k++) {
		float value = history->values[i][(history->next + SAMPLES - 1 - k) % SAMPLES];
		if (isnan(value))
			continue;
		sum += (double)value;
		known++;
	}
	return known ? json_real(sum / (double)known) : json_null();
}

/* The caller holds history->lock. */
static json_t *series_json(
	const struct admin_history *history, size_t i, size_t count, size_t width)
{
	json_t *values = json_array();
	for (size_t at = count / width; at > 0; at--)
		json_array_append_new(values, point(history, i, (at - 1) * width, width));
	return json_pack("{s:s, s:s, s:s, s:o, s:o}", "name", series[i].name, "unit",
		series[i].unit, "help", series[i].help, "last", point(history, i, 0, 1), "values",
		values);
}

static struct error *get_history(struct admin_request *request)
{
	struct admin_history *history = request->history;
	uint64_t minutes = admin_number_argument(request, "minutes");
	size_t wanted = (size_t)(minutes ? minutes : MINUTES_DEFAULT) * 60 / PERIOD_S;
	json_t *list = json_array();
	AUTO_LOCK(&history->lock);
	size_t count = MIN_OF(wanted, history->count);
	size_t width = (wanted + POINTS_MAX - 1) / POINTS_MAX;
	for (size_t i = 0; i < SERIES_COUNT; i++)
		json_array_append_new(list, series_json(history, i, count, width));
	request->answer = json_pack("{s:I, s:I, s:o}", "period_s", (json_int_t)width * PERIOD_S,
		"until_us", (json_int_t)history->until_us, "series", list);
	return NULL;
}

static const struct admin_field query_fields[] = {
	{"minutes", ADMIN_NUMBER, "Minutes of history; default 60", ADMIN_OPTIONAL, 1, MINUTES_MAX},
	{0}};
static const struct admin_field series_fields[] = {
	{"name", ADMIN_TEXT, "The name"},
	{"unit", ADMIN_TEXT, "The unit: 1/s, ms or empty"},
	{"help", ADMIN_TEXT, "A description"},
	{"last", ADMIN_REAL, "The latest sample; null if there is no data", ADMIN_NULLABLE},
	{"values", ADMIN_REALS, "Samples, oldest first; null where there is no data"},
	{0},
};
static const struct admin_field history_fields[] = {
	{"period_s", ADMIN_NUMBER, "Seconds between samples"},
	{"until_us", ADMIN_TIME, "Time of the latest sample; 0 if there is none"},
	{"series", ADMIN_LIST, "One entry per series", .fields = series_fields},
	{0},
};

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/history", ADMIN_READ, ADMIN_SERVER, 200, get_history, "Shows recent throughput and latency of this process", query_fields, NULL, history_fields},
};
/* clang-format on */
const struct admin_routes admin_history_routes = ADMIN_ROUTES(routes);
