/* Updates the metrics holdfast_health_findings and holdfast_health_outages. */

#include <stdio.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/metric.h"
#include "base/sync.h"
#include "admin/admin_private.h"

/* The full health check queries the stores, so a scrape repeats the check only when its result is
 * older than this or a health signal has changed. */
#define CHECK_AGE_MAX_NS (30 * NS_PER_S)

METRIC_GAUGE(outages, "health_outages",
	"Findings of holdfastctl health that mean that mail or logins fail");

static struct metric gauges[HEALTH_CONCERN_COUNT];
static char labels[HEALTH_CONCERN_COUNT][40];

static struct mutex lock = MUTEX_INIT;
static int64_t checked_signals[HEALTH_CONCERN_COUNT]; /* under lock, like the next variable */
static uint64_t checked_ns;

__attribute__((constructor)) static void register_gauges(void)
{
	for (size_t i = 0; i < HEALTH_CONCERN_COUNT; i++) {
		(void)snprintf(
			labels[i], sizeof(labels[i]), "concern=\"%s\"", health_concern_names[i]);
		gauges[i] = (struct metric){.name = "holdfast_health_findings",
			.help = "Findings of holdfastctl health, by the part of the server that "
				"they are about",
			.label = labels[i],
			.type = METRIC_TYPE_GAUGE};
		metric_register(&gauges[i]);
	}
}

static void count(const struct health_report *report, int64_t counts[static HEALTH_CONCERN_COUNT])
{
	for (size_t i = 0; i < report->count; i++)
		counts[report->items[i].concern]++;
}

static bool check_is_due(struct arena *arena)
{
	struct health_report report = {.arena = arena};
	int64_t signals[HEALTH_CONCERN_COUNT] = {0};
	health_report_add_signals(&report);
	count(&report, signals);
	AUTO_LOCK(&lock);
	uint64_t now_ns = clock_monotonic_ns();
	if (checked_ns && now_ns < checked_ns + CHECK_AGE_MAX_NS &&
		memcmp(signals, checked_signals, sizeof(signals)) == 0)
		return false;
	memcpy(checked_signals, signals, sizeof(signals));
	checked_ns = now_ns;
	return true;
}

void admin_refresh_health_metrics(struct admin_request *request)
{
	const struct admin_context *context = request->context;
	struct health_report report = {.arena = &request->op.arena};
	int64_t findings[HEALTH_CONCERN_COUNT] = {0};
	if (!check_is_due(report.arena))
		return;
	context->find_faults(&request->op, context->faults_context, &report);
	count(&report, findings);
	metric_set(&outages, (int64_t)health_report_outages(&report));
	for (size_t i = 0; i < HEALTH_CONCERN_COUNT; i++)
		metric_set(&gauges[i], findings[i]);
}
