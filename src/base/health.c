#include "base/health.h"

#include <pthread.h>
#include <stdio.h>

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

static void add_failures(struct health_signal *signal, unsigned count, const char *detail)
{
	pthread_mutex_lock(&lock);
	size_t len = strlen(detail);
	if (len >= sizeof(signal->detail)) {
		/* Findings are sent as JSON, so the cut must not split a UTF-8 sequence. */
		len = sizeof(signal->detail) - 1;
		while (len && ((unsigned char)detail[len] & 0xc0) == 0x80)
			len--;
	}
	memcpy(signal->detail, detail, len);
	signal->detail[len] = '\0';
	__atomic_store_n(&signal->failures, MIN_OF(signal->failures + count, signal->threshold),
		__ATOMIC_RELAXED);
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
		report->items[report->count++] = (struct health_finding){concern, texts[i]};
}

void health_report_add(struct health_report *report, enum health_concern concern, const char *text)
{
	struct slice finding = slice_from_cstr(text);
	health_report_add_all(report, concern, &finding, text ? 1 : 0);
}

/* The caller holds `lock`. */
static const char *finding_of(const struct health_signal *signal, struct arena *arena)
{
	if (signal->failures < signal->threshold)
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
		health_report_add(report, signal->concern, finding_of(signal, report->arena));
	pthread_mutex_unlock(&lock);
}
