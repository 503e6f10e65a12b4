#include "base/health.h"

#include <pthread.h>
#include <stdio.h>

#include "base/clock.h"

const char *const health_concern_names[HEALTH_CONCERN_COUNT + 1] = {
	[HEALTH_SERVICE] = "service",
	[HEALTH_STORAGE] = "storage",
	[HEALTH_READ_LEVEL] = "read_level",
	[HEALTH_WRITE_LEVEL] = "write_level",
	[HEALTH_DELETE_LEVEL] = "delete_level",
	[HEALTH_UNCERTAIN] = "uncertain",
	[HEALTH_PROJECTIONS] = "projections",
	[HEALTH_INDEX] = "index",
	[HEALTH_EVENTS] = "events",
	[HEALTH_NODES] = "nodes",
	[HEALTH_DATA_CENTRES] = "data_centers",
	[HEALTH_TASKS] = "tasks",
	[HEALTH_QUEUE] = "queue",
	[HEALTH_REPOSITORIES] = "repositories",
	[HEALTH_FILTERS] = "filters",
	[HEALTH_LOGINS] = "logins",
};

static struct health_signal *registered;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

void health_register(struct health_signal *signal)
{
	pthread_mutex_lock(&lock);
	signal->next = registered;
	registered = signal;
	pthread_mutex_unlock(&lock);
}

void health_unregister(struct health_signal *signal)
{
	pthread_mutex_lock(&lock);
	struct health_signal **at = &registered;
	while (*at != signal)
		at = &(*at)->next;
	*at = signal->next;
	pthread_mutex_unlock(&lock);
}

void health_copy_detail(char to[static HEALTH_DETAIL_MAX], const char *text)
{
	size_t len = strlen(text);
	if (len >= HEALTH_DETAIL_MAX) {
		len = HEALTH_DETAIL_MAX - 1;
		while (len && ((unsigned char)text[len] & 0xc0) == 0x80)
			len--;
	}
	memcpy(to, text, len);
	to[len] = '\0';
}

static void add_failures(struct health_signal *signal, unsigned count, const char *detail)
{
	pthread_mutex_lock(&lock);
	health_copy_detail(signal->detail, detail);
	unsigned earlier = signal->failures;
	if (signal->lasts_ns) {
		const uint64_t now = clock_monotonic_ns();
		earlier = now - signal->failed_ns < signal->lasts_ns ? earlier : 0;
		signal->failed_ns = now;
	}
	__atomic_store_n(
		&signal->failures, MIN_OF(earlier + count, signal->threshold), __ATOMIC_RELAXED);
	pthread_mutex_unlock(&lock);
}

void health_record(struct health_signal *signal, struct op *op, const struct error *err)
{
	if (!err)
		health_clear(signal);
	else if (err->kind != ERR_CANCELLED)
		add_failures(signal, 1, error_chain(&op->arena, err));
}

void health_raise(struct health_signal *signal, const char *detail)
{
	add_failures(signal, signal->threshold, detail);
}

void health_clear(struct health_signal *signal)
{
	if (!__atomic_load_n(&signal->failures, __ATOMIC_RELAXED))
		return;
	pthread_mutex_lock(&lock);
	__atomic_store_n(&signal->failures, 0, __ATOMIC_RELAXED);
	pthread_mutex_unlock(&lock);
}

void health_report_add_all(struct health_report *report, enum health_concern concern,
	const struct slice *texts, size_t count)
{
	if (report->count + count > report->capacity) {
		const struct health_finding *old = report->items;
		report->capacity = 2 * (report->count + count);
		report->items = ARENA_ARRAY(report->arena, struct health_finding, report->capacity);
		if (old)
			memcpy(report->items, old, report->count * sizeof(*old));
	}
	for (size_t i = 0; i < count; i++)
		report->items[report->count++] = (struct health_finding){concern, texts[i], 0};
}

void health_report_add_as(struct health_report *report, enum health_concern concern,
	unsigned traits, const char *text)
{
	if (!text)
		return;
	const struct slice finding = slice_from_cstr(text);
	health_report_add_all(report, concern, &finding, 1);
	report->items[report->count - 1].traits = traits;
}

void health_report_add(struct health_report *report, enum health_concern concern, const char *text)
{
	health_report_add_as(report, concern, 0, text);
}

size_t health_report_outages(const struct health_report *report)
{
	size_t count = 0;
	for (size_t i = 0; i < report->count; i++)
		count += (report->items[i].traits & HEALTH_IS_OUTAGE) != 0;
	return count;
}

/* The caller holds `lock`. */
static const char *finding_of(const struct health_signal *signal, struct arena *arena)
{
	if (signal->failures < signal->threshold ||
		(signal->lasts_ns && clock_monotonic_ns() - signal->failed_ns > signal->lasts_ns))
		return NULL;
	return arena_printf(
		arena, "%s%s%s", signal->problem, signal->detail[0] ? ": " : "", signal->detail);
}

const char *health_signal_finding(const struct health_signal *signal, struct arena *arena)
{
	pthread_mutex_lock(&lock);
	const char *finding = finding_of(signal, arena);
	pthread_mutex_unlock(&lock);
	return finding;
}

void health_report_add_signals(struct health_report *report)
{
	pthread_mutex_lock(&lock);
	for (const struct health_signal *signal = registered; signal; signal = signal->next)
		health_report_add_as(
			report, signal->concern, signal->traits, finding_of(signal, report->arena));
	pthread_mutex_unlock(&lock);
}
