/* The console's overview: the server's state and findings in one response. */

#include "users/activity/mail_log.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/metric.h"
#include "jobs/task/backup_watch.h"
#include "storage/cluster/nodes.h"
#include "admin/admin_private.h"
#include "mail/store/store.h"
#include "format/client_setup.h"
#include "mta/queue/manage.h"
#include "net/certificate.h"
#include "jobs/task/task.h"

static const struct admin_field node_fields[] = {
	{"name", ADMIN_TEXT, "The node's name"},
	{"data_center", ADMIN_TEXT, "The location"},
	{"version", ADMIN_TEXT, "The Holdfast version"},
	{"silent_s", ADMIN_NUMBER, "Seconds since the last heartbeat"},
	{0},
};
static const struct admin_field mail_fields[] = {
	{"received", ADMIN_NUMBER, "Messages accepted for one or more mailboxes, without spam"},
	{"sent", ADMIN_NUMBER, "Recipients that other servers accepted"},
	{"spam", ADMIN_NUMBER, "Messages filed as spam, quarantined, or stopped by a filter"},
	{"refused", ADMIN_NUMBER, "Recipients and clients that were refused for good"},
	{"bounced", ADMIN_NUMBER, "Recipients of accepted mail that failed for good"},
	{"full", ADMIN_NUMBER, "Delivery attempts that found a mailbox full"},
	{0},
};
static const struct admin_field overview_fields[] = {
	{"version", ADMIN_TEXT, "The Holdfast version"},
	{"engine", ADMIN_TEXT, "The row store engine"},
	{"name", ADMIN_TEXT, "This node"},
	{"ready", ADMIN_BOOL, "Whether mail can be delivered and read"},
	{"now_us", ADMIN_TIME, "The current time on this node"},
	{"uptime_s", ADMIN_NUMBER, "Seconds since its start; some checks first run after a minute"},
	{"findings", ADMIN_TEXTS, "Problems that need attention"},
	{"concerns", ADMIN_TEXTS,
		"For each finding, in the same order, the part of the server that it is about, "
		"such as storage, index or queue"},
	{"has_levels", ADMIN_BOOL,
		"Whether the engine has consistency levels (see v1/consistency)"},
	{"repaired_us", ADMIN_TIME,
		"When the last keyspace repair ended; null without Cassandra or if there was none",
		ADMIN_NULLABLE},
	{"uncertain", ADMIN_NUMBER, "Writes with an unknown outcome"},
	{"uncertain_since_us", ADMIN_TIME,
		"When the oldest became uncertain; null if there is none", ADMIN_NULLABLE},
	{"accounts_owed", ADMIN_NUMBER, "Accounts with pending projections"},
	{"has_index", ADMIN_BOOL, "Whether a search index is enabled"},
	{"index_waiting", ADMIN_NUMBER, "Accounts waiting for indexing"},
	{"dead_letters", ADMIN_NUMBER,
		"Lists failed events and messages that could not be indexed"},
	{"sessions", ADMIN_NUMBER, "Sessions on this node"},
	{"tasks_running", ADMIN_NUMBER, "Running tasks on all nodes"},
	{"tasks_waiting", ADMIN_NUMBER, "Queued tasks"},
	{"tasks_failed", ADMIN_NUMBER, "Failed tasks that are still listed"},
	{"last_day", ADMIN_OBJECT,
		"The mail of all nodes in the last 24 hours; only with activity.mail_log",
		ADMIN_OPTIONAL, .fields = mail_fields},
	{"disk_free_bytes", ADMIN_NUMBER, "Free space for the data directory", ADMIN_NULLABLE},
	{"disk_size_bytes", ADMIN_NUMBER, "The size of its file system", ADMIN_NULLABLE},
	{"holds_outbound", ADMIN_BOOL, "Whether outbound.hold is on"},
	{"can_back_up", ADMIN_BOOL, "Whether this node has a backup destination to write to"},
	{"backup_age_s", ADMIN_NUMBER,
		"The age of the newest complete backup; null if none is known", ADMIN_NULLABLE},
	{"backup_read_age_s", ADMIN_NUMBER,
		"The time since the backup was last read in full; null if it never was",
		ADMIN_NULLABLE},
	{"backup_on_data_disk", ADMIN_BOOL,
		"Whether the backup would be lost with the data directory's file system"},
	{"certificate", ADMIN_TEXT, "The state of the certificate for the name that clients use",
		.choices = admin_certificate_states},
	{"certificate_end_us", ADMIN_TIME, "When it expires", ADMIN_NULLABLE},
	{"nodes", ADMIN_LIST, "The nodes of the cluster", .fields = node_fields},
	{0},
};

static uint64_t started_ns;

__attribute__((constructor)) static void note_start(void)
{
	started_ns = clock_monotonic_ns();
}

static json_int_t counted(const char *name)
{
	const struct metric *metric = metric_find(name);
	int64_t value = metric ? metric_value(metric) : 0;
	return value > 0 ? (json_int_t)value : 0;
}

static struct health_report find_faults(struct admin_request *request)
{
	const struct admin_context *context = request->context;
	struct health_report report = {.arena = &request->op.arena};
	context->find_faults(&request->op, context->faults_context, &report);
	return report;
}

static json_t *texts_json(const struct health_report *report)
{
	json_t *list = json_array();
	for (size_t i = 0; i < report->count; i++)
		json_array_append_new(list, admin_json_text(report->items[i].text));
	return list;
}

static json_t *concerns_json(const struct health_report *report)
{
	json_t *list = json_array();
	for (size_t i = 0; i < report->count; i++)
		json_array_append_new(
			list, json_string(health_concern_names[report->items[i].concern]));
	return list;
}

json_t *admin_findings_json(struct admin_request *request)
{
	struct health_report report = find_faults(request);
	return texts_json(&report);
}

/* A part that cannot be read is omitted, and its error becomes a finding. */
static void add_failure(
	struct health_report *report, enum health_concern concern, const struct error *err)
{
	if (err)
		health_report_add(report, concern, error_chain(report->arena, err));
}

static json_t *time_or_null(json_int_t time_us)
{
	return time_us ? json_integer(time_us) : json_null();
}

static json_t *nodes_json(struct op *op, struct engine *engine, struct health_report *report)
{
	struct node_info *nodes;
	size_t count;
	json_t *list = json_array();
	uint64_t now_us = clock_realtime_us();
	struct error *err = node_list(op, engine, &nodes, &count);
	add_failure(report, HEALTH_NODES, err);
	for (size_t i = 0; !err && i < count; i++) {
		uint64_t silent_us = now_us - MIN_OF(now_us, nodes[i].seen_us);
		json_array_append_new(list,
			json_pack("{s:o, s:o, s:o, s:I}", "name", admin_json_text(nodes[i].name),
				"data_center", admin_json_text(nodes[i].datacenter), "version",
				admin_json_text(nodes[i].version), "silent_s",
				(json_int_t)(silent_us / US_PER_S)));
	}
	return list;
}

static void add_tasks(
	struct op *op, struct engine *engine, json_t *answer, struct health_report *report)
{
	struct task_entry *tasks;
	size_t count;
	json_int_t by_state[TASK_CANCELLED + 1] = {0};
	struct error *err = task_list(op, engine, &tasks, &count);
	add_failure(report, HEALTH_TASKS, err);
	for (size_t i = 0; !err && i < count; i++)
		if (tasks[i].task.state <= TASK_CANCELLED)
			by_state[tasks[i].task.state]++;
	json_object_set_new(answer, "tasks_running", json_integer(by_state[TASK_RUNNING]));
	json_object_set_new(answer, "tasks_waiting", json_integer(by_state[TASK_QUEUED]));
	json_object_set_new(answer, "tasks_failed", json_integer(by_state[TASK_FAILED]));
}

static json_t *gauge_or_null(const char *name)
{
	const struct metric *metric = metric_find(name);
	return metric && metric_value(metric) != METRIC_ABSENT ? json_integer(counted(name))
							       : json_null();
}

static void add_host(const struct admin_context *context, json_t *answer)
{
	struct slice host = context->clients->host;
	struct certificate_info certificate = net_certificate_for(
		context->net, host.len ? host : slice_from_cstr(net_server_name()));
	json_object_set_new(answer, "disk_free_bytes", gauge_or_null("holdfast_disk_free_bytes"));
	json_object_set_new(answer, "disk_size_bytes", gauge_or_null("holdfast_disk_size_bytes"));
	json_object_set_new(answer, "backup_age_s", gauge_or_null("holdfast_backup_age_seconds"));
	json_object_set_new(
		answer, "backup_read_age_s", gauge_or_null("holdfast_backup_read_age_seconds"));
	json_object_set_new(answer, "backup_on_data_disk", json_boolean(backup_is_on_data_disk()));
	json_object_set_new(
		answer, "certificate", json_string(admin_certificate_states[certificate.state]));
	json_object_set_new(
		answer, "certificate_end_us", time_or_null((json_int_t)certificate.end_us));
}

static void add_mail(
	struct op *op, struct engine *engine, json_t *answer, struct health_report *report)
{
	struct mail_counts counts;
	if (!mail_log_is_on())
		return;
	struct error *err = mail_log_count(op, engine, &counts);
	add_failure(report, HEALTH_STORAGE, err);
	if (!err)
		json_object_set_new(answer, "last_day",
			json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "received",
				(json_int_t)counts.received, "sent", (json_int_t)counts.sent,
				"spam", (json_int_t)counts.spam, "refused",
				(json_int_t)counts.refused, "bounced", (json_int_t)counts.bounced,
				"full", (json_int_t)counts.full));
}

static struct error *get_overview(struct admin_request *request)
{
	const struct admin_context *context = request->context;
	struct engine *engine = mail_store_engine(context->store);
	/* The checks query the stores and update metrics, so they run before the metrics are
	 * read. */
	struct health_report report = find_faults(request);
	request->answer = json_pack("{s:s, s:s, s:s, s:b, s:I, s:b, s:o, s:I, s:o, s:I, s:b, s:I}",
		"version", context->version, "engine", context->engine, "name", net_server_name(),
		"ready", context->is_ready(context->ready_context), "now_us",
		(json_int_t)clock_realtime_us(), "has_levels", context->has_levels, "repaired_us",
		time_or_null(counted("holdfast_cassandra_repaired_microseconds")), "uncertain",
		(json_int_t)ledger_length(context->ledger), "uncertain_since_us",
		time_or_null(counted("holdfast_ledger_oldest_recorded_microseconds")),
		"accounts_owed", counted("holdfast_projection_accounts_owed"), "has_index",
		context->search != NULL, "index_waiting",
		counted("holdfast_index_accounts_waiting"));
	json_object_set_new(
		request->answer, "dead_letters", json_integer(counted("holdfast_dead_letters")));
	json_object_set_new(
		request->answer, "sessions", json_integer(counted("holdfast_sessions")));
	json_object_set_new(request->answer, "uptime_s",
		json_integer((json_int_t)((clock_monotonic_ns() - started_ns) / NS_PER_S)));
	json_object_set_new(
		request->answer, "holds_outbound", json_boolean(queue_holds_outbound()));
	json_object_set_new(
		request->answer, "can_back_up", json_boolean(!admin_require_backup(request)));
	add_host(context, request->answer);
	add_mail(&request->op, engine, request->answer, &report);
	add_tasks(&request->op, engine, request->answer, &report);
	json_object_set_new(request->answer, "nodes", nodes_json(&request->op, engine, &report));
	json_object_set_new(request->answer, "findings", texts_json(&report));
	json_object_set_new(request->answer, "concerns", concerns_json(&report));
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/overview", ADMIN_READ, ADMIN_SERVER, 200, get_overview, "Shows a summary of the node's state", NULL, NULL, overview_fields},
};
/* clang-format on */
const struct admin_routes admin_overview_routes = ADMIN_ROUTES(routes);
