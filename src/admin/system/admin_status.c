/* Routes that report on the node, and that audit stored content. Liveness and readiness need no
 * token, so that a supervisor or a load balancer can ask for them; the findings and the metrics
 * need a token. An audit of all content is too long for one request. So each request works for
 * about two seconds and returns a cursor with the position and the totals, and the server keeps no
 * state between the requests. */

#include <unistd.h>

#include "base/clock.h"
#include "base/background.h"
#include "base/digest.h"
#include "base/metric.h"
#include "storage/bus/bus.h"
#include "admin/admin_private.h"
#include "base/health.h"
#include "jobs/task/backup_watch.h"
#include "mail/store/store.h"
#include "mail/store/content/equal_bodies.h"
#include "mail/gc/gc.h"
#include "base/suspects.h"

static const char *const lives[] = {"alive", NULL};
static const struct admin_field alive_fields[] = {
	{"status", ADMIN_TEXT, "Whether the node serves requests", .choices = lives}, {0}};
static const struct admin_field ready_fields[] = {
	{"ready", ADMIN_BOOL, "Whether mail can be delivered and read"}, {0}};
static const char *const healths[] = {"well", "ailing", NULL};
static const struct admin_field health_fields[] = {
	{"status", ADMIN_TEXT, "Whether any problem needs attention", .choices = healths},
	{"findings", ADMIN_TEXTS, "The problems, one sentence each"},
	{"outages", ADMIN_NUMBER,
		"How many of the findings mean that mail or logins fail; absent if all are "
		"warnings",
		ADMIN_OPTIONAL},
	{"crash", ADMIN_TEXT, "Present for a day after the node has started from an unclean end",
		ADMIN_OPTIONAL},
	{"durability", ADMIN_TEXT, "With PostgreSQL, the replication mode and what it risks",
		ADMIN_OPTIONAL},
	{"backup", ADMIN_TEXT, "Present if the backup is on the data directory's disk",
		ADMIN_OPTIONAL},
	{"spam", ADMIN_TEXT, "Present if port 25 is public, and has neither a filter nor a gateway",
		ADMIN_OPTIONAL},
	{"off", ADMIN_TEXT, "The checks and notices that the settings switch off", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field status_fields[] = {
	{"version", ADMIN_TEXT, "The Holdfast version"},
	{"engine", ADMIN_TEXT, "The row store engine"},
	{"pid", ADMIN_NUMBER, "The process id"},
	{"ready", ADMIN_BOOL, "Whether mail can be delivered and read"},
	{"uncertain", ADMIN_NUMBER, "Writes with an unknown outcome; null while the node starts",
		ADMIN_NULLABLE},
	{"bus", ADMIN_TEXT, "Shows the state of the event bus"},
	{"deduplicated_bytes", ADMIN_NUMBER,
		"With content.deduplicate, the bytes that all nodes have saved so far; null if the "
		"store does not answer",
		ADMIN_OPTIONAL | ADMIN_NULLABLE},
	{0},
};
static const struct admin_field audit_fields[] = {
	{"blobs", ADMIN_NUMBER, "Stored content objects"},
	{"live", ADMIN_NUMBER, "Objects that a message refers to"},
	{"waiting", ADMIN_NUMBER, "Objects of deleted messages, waiting for garbage collection"},
	{"orphaned", ADMIN_NUMBER,
		"Orphaned objects, left by a crash between storing content and committing"},
	{"suspect", ADMIN_NUMBER, "Messages in mailboxes whose content is missing"},
	{"next", ADMIN_TEXT, "Cursor for the next request; null when finished", ADMIN_NULLABLE},
	{0},
};
static const struct admin_field tidied_fields[] = {
	{"blobs", ADMIN_NUMBER, "Stored content objects"},
	{"live", ADMIN_NUMBER, "Objects that a message refers to"},
	{"waiting", ADMIN_NUMBER, "Objects of deleted messages, waiting for garbage collection"},
	{"orphaned", ADMIN_NUMBER,
		"Orphaned objects, left by a crash between storing content and committing"},
	{"left", ADMIN_NUMBER, "Orphans scheduled for removal by this request"},
	{"refused", ADMIN_TEXT, "Why no orphans were collected", ADMIN_OPTIONAL},
	{"next", ADMIN_TEXT, "Cursor for the next request; null when finished", ADMIN_NULLABLE},
	{0},
};
static const struct admin_field walk_query[] = {
	{"after", ADMIN_TEXT, "The `next` of the previous response; counting continues from it",
		ADMIN_OPTIONAL, 1, 200},
	{0},
};

/* The liveness check, for a supervisor that restarts a hung process. */
static struct error *get_health(struct admin_request *request)
{
	request->answer = json_pack("{s:s}", "status", "alive");
	return NULL;
}

/* A recent crash is reported, but not as a finding, because nothing is left to repair. */
static const char *recent_crash(struct arena *arena)
{
	const uint64_t minutes = (clock_realtime_us() - suspects_last_crash_us()) / (60 * US_PER_S);
	if (minutes >= UINT64_C(24) * 60)
		return NULL;
	return arena_printf(arena,
		"the server crashed or was killed, and started again %u min ago; see the log "
		"before unclean-end-found",
		(unsigned)minutes);
}

/* A backup on the data disk is reported, but not as a finding, because the operator may copy the
 * backup to another machine. A cluster's mail is not in the data directory. */
static const char *describe_backup(const struct admin_context *context)
{
	return backup_is_on_data_disk() && !mail_store_engine(context->store)->is_shared
		       ? "it is on the same disk as the mail, and is lost with that disk unless "
			 "you "
			 "copy it elsewhere"
		       : NULL;
}

/* Reports the findings that need an operator's attention. */
static struct error *get_faults(struct admin_request *request)
{
	const struct admin_context *context = request->context;
	struct health_report report = {.arena = &request->op.arena};
	context->find_faults(&request->op, context->faults_context, &report);
	const size_t outages = health_report_outages(&report);
	json_t *list = json_array();
	for (size_t i = 0; i < report.count; i++)
		json_array_append_new(list, admin_json_text(report.items[i].text));
	request->answer = json_pack("{s:s, s:o, s:o*, s:s*, s:s*, s:s*, s:s*, s:s*}", "status",
		report.count ? "ailing" : "well", "findings", list, "outages",
		outages ? json_integer((json_int_t)outages) : NULL, "crash",
		recent_crash(&request->op.arena), "durability", context->durability, "backup",
		describe_backup(context), "spam",
		context->describe_filtering
			? context->describe_filtering(&request->op, context->rules)
			: NULL,
		"off",
		context->describe_disabled_safeguards
			? context->describe_disabled_safeguards(&request->op.arena)
			: NULL);
	return NULL;
}

static struct error *release_suspects(struct admin_request *request)
{
	suspects_release();
	return NULL;
}

/* The readiness check, for a load balancer: can the node accept and serve mail? */
static struct error *get_ready(struct admin_request *request)
{
	bool is_ready = request->context->is_ready(request->context->ready_context);
	request->answer = json_pack("{s:b}", "ready", is_ready);
	if (!is_ready)
		admin_refuse(
			request, MHD_HTTP_SERVICE_UNAVAILABLE, "the node cannot accept mail now");
	return NULL;
}

static struct error *get_metrics(struct admin_request *request)
{
	request->content_type = "text/plain; version=0.0.4; charset=utf-8";
	admin_refresh_health_metrics(request);
	metric_print_all(&request->text);
	return NULL;
}

static const char *describe_bus(struct arena *arena, struct bus *bus)
{
	struct bus_status status;
	if (!bus || !bus->reaches_others)
		return "local: other nodes are not notified";
	bus_get_status(bus, arena, &status);
	unsigned long long seconds = status.for_ms / 1000;
	const char *where = status.where ? status.where : "no host yet";
	if (!status.is_connected)
		return arena_printf(arena, "%s: disconnected for %llu s (%s: %s)", status.kind,
			seconds, where, status.trouble ? status.trouble : "not tried");
	return arena_printf(arena, "%s: connected for %llu s (%s)%s", status.kind, seconds, where,
		status.is_live ? "" : ", but not responding");
}

/* The status is needed most during an outage, so it does not wait long for the store. */
static json_t *describe_saving(struct mail_store *store)
{
	AUTO_OP(op, "status");
	uint64_t bytes;
	op.deadline_ns = clock_monotonic_ns() + 2 * NS_PER_S;
	return body_saving_get(&op, store, &bytes) ? json_null() : json_integer((json_int_t)bytes);
}

static struct error *get_status(struct admin_request *request)
{
	const struct admin_context *context = request->context;
	bool is_starting = !context->ledger;
	request->answer = json_pack("{s:s, s:s, s:I, s:b, s:o, s:s}", "version", context->version,
		"engine", context->engine, "pid", (json_int_t)getpid(), "ready",
		context->is_ready(context->ready_context), "uncertain",
		is_starting ? json_null()
			    : json_integer((json_int_t)ledger_length(context->ledger)),
		"bus",
		is_starting ? "not started yet" : describe_bus(&request->op.arena, context->bus));
	if (deduplicates_bodies && !is_starting)
		json_object_set_new(
			request->answer, "deduplicated_bytes", describe_saving(context->store));
	return NULL;
}

/* The time budget of one request. The next request continues from the cursor. */
#define AUDIT_NS (2 * NS_PER_S)

/* A cursor names its pass. In the second pass, an audit checks the messages, and `tidy` collects
 * the orphans. The two second passes have different values, so that an audit's cursor cannot make
 * `tidy` skip its first pass, which guards against removing too much. */
enum audit_pass { PASS_FIRST, PASS_MESSAGES, PASS_COLLECTING };

/* The cursor carries the running totals, so the last response has the whole result. */
struct audit_cursor {
	enum audit_pass second_pass;
	struct audit_position at;
	struct audit_report report;
};

/* A cursor's totals and pass decide what is collected, so only a cursor that the server has made
 * recently is accepted. An older cursor may describe rows that have been lost or restored since. */
#define CURSOR_PERIOD_US (600 * US_PER_S)

static const char *cursor_checksum(struct arena *arena, struct slice fields, uint64_t period)
{
	struct buf text = buf_in(arena);
	struct uuid sum;
	uint8_t digest[SHA256_SIZE];
	buf_u64(&text, period);
	buf_append(&text, fields);
	sha256_of(buf_as_slice(&text), digest);
	uuid_from_slice(slice_of(digest, sizeof(sum)), &sum);
	return uuid_text(arena, sum);
}

static bool has_checksum(struct arena *arena, struct slice fields, struct slice checksum)
{
	const uint64_t now = clock_realtime_us() / CURSOR_PERIOD_US;
	for (uint64_t period = now - 1; period <= now + 1; period++)
		if (slice_equal(checksum, slice_from_cstr(cursor_checksum(arena, fields, period))))
			return true;
	return false;
}

static struct error *read_audit_cursor(
	struct admin_request *request, enum audit_pass second_pass, struct audit_cursor *ret_cursor)
{
	const struct slice after = admin_argument(request, "after");
	struct slice rest = after, part;
	struct audit_report *report = &ret_cursor->report;
	uint64_t pass = PASS_FIRST;
	uint64_t *const counts[] = {&report->blobs, &report->live, &report->waiting,
		&report->orphaned, &report->left, &report->suspect, &pass};
	*ret_cursor = (struct audit_cursor){.second_pass = second_pass};
	if (!rest.len)
		return NULL;
	bool is_good = slice_split(&rest, '.', &part) && uuid_parse(part, &ret_cursor->at.last);
	for (size_t i = 0; i < ARRAY_SIZE(counts) && is_good; i++)
		is_good = slice_split(&rest, '.', &part) && slice_parse_u64(part, counts[i]);
	is_good = is_good && has_checksum(&request->op.arena,
				     slice_range(after, 0, after.len - rest.len), rest);
	ret_cursor->at.is_at_messages = pass == second_pass;
	return is_good && (pass == PASS_FIRST || pass == second_pass)
		       ? NULL
		       : op_fail(&request->op, ERR_INVALID,
				 "`after` must be the `next` of the previous response, and at most "
				 "ten minutes old");
}

static json_t *audit_next(struct op *op, const struct audit_cursor *cursor)
{
	const struct audit_report *report = &cursor->report;
	const char *fields = arena_printf(&op->arena, "%s.%llu.%llu.%llu.%llu.%llu.%llu.%d.",
		uuid_text(&op->arena, cursor->at.last), (unsigned long long)report->blobs,
		(unsigned long long)report->live, (unsigned long long)report->waiting,
		(unsigned long long)report->orphaned, (unsigned long long)report->left,
		(unsigned long long)report->suspect,
		cursor->at.is_at_messages ? (int)cursor->second_pass : PASS_FIRST);
	return json_string(arena_printf(&op->arena, "%s%s", fields,
		cursor_checksum(&op->arena, slice_from_cstr(fields),
			clock_realtime_us() / CURSOR_PERIOD_US)));
}

static struct error *walk(
	struct admin_request *request, struct audit *audit, struct audit_cursor *cursor)
{
	struct op *op = &request->op;
	uint64_t until_ns = 0;
	size_t count;
	do {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(audit_page(op, audit, &cursor->at, &count, &cursor->report));
		arena_release(&op->arena, mark);
		/* The time budget starts after the first page, which may have had to read all
		 * collection candidates. */
		until_ns = until_ns ? until_ns : clock_monotonic_ns() + AUDIT_NS;
	} while (count && clock_monotonic_ns() < until_ns);
	const struct audit_report *report = &cursor->report;
	request->answer = json_pack("{s:I, s:I, s:I, s:I, s:o}", "blobs", (json_int_t)report->blobs,
		"live", (json_int_t)report->live, "waiting", (json_int_t)report->waiting,
		"orphaned", (json_int_t)report->orphaned, "next",
		count ? audit_next(op, cursor) : json_null());
	return NULL;
}

static struct error *walk_content(
	struct admin_request *request, uint64_t grace_us, struct audit_cursor *cursor)
{
	struct audit *audit = audit_begin(request->context->store, grace_us);
	struct error *err = walk(request, audit, cursor);
	audit_end(audit);
	return err;
}

static struct error *get_audit(struct admin_request *request)
{
	struct audit_cursor cursor;
	TRY(read_audit_cursor(request, PASS_MESSAGES, &cursor));
	TRY(walk_content(request, 0, &cursor));
	json_object_set_new(
		request->answer, "suspect", json_integer((json_int_t)cursor.report.suspect));
	return NULL;
}

static struct error *tidy(struct admin_request *request)
{
	struct audit_cursor cursor;
	TRY(read_audit_cursor(request, PASS_COLLECTING, &cursor));
	TRY(walk_content(request, mail_settings.grace_ms * 1000, &cursor));
	json_object_set_new(request->answer, "left", json_integer((json_int_t)cursor.report.left));
	if (cursor.report.refused)
		json_object_set_new(request->answer, "refused", json_string(cursor.report.refused));
	return NULL;
}

static const struct admin_field idle_query[] = {
	{"seconds", ADMIN_NUMBER, "How long to wait; default 60", ADMIN_OPTIONAL, 1, 3600}, {0}};

/* Waiting for an idle node occupies a thread and defeats batching, so this route is not offered
 * over the network. */
static struct error *await_idle(struct admin_request *request)
{
	struct buf busy = buf_in(&request->op.arena);
	uint64_t seconds;
	if (!request->is_local)
		return op_fail(
			&request->op, ERR_NOT_FOUND, "only the control socket has this route");
	if (!slice_parse_u64(admin_argument(request, "seconds"), &seconds))
		seconds = 60;

	if (background_await_idle(clock_monotonic_ns() + seconds * NS_PER_S, &busy))
		return NULL;
	admin_refuse(request, MHD_HTTP_SERVICE_UNAVAILABLE,
		arena_printf(&request->op.arena, "still busy: " SLICE_FMT,
			SLICE_ARG(buf_as_slice(&busy))));
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "health", ADMIN_OPEN, ADMIN_SCOPE_IS_OWN, 200, get_health, "Liveness check", NULL, NULL, alive_fields},
	{"GET", "ready", ADMIN_OPEN, ADMIN_SCOPE_IS_OWN, 200, get_ready, "Readiness check; 503 while mail cannot be delivered or read", NULL, NULL, ready_fields},
	{"GET", "openapi.json", ADMIN_OPEN, ADMIN_SCOPE_IS_OWN, 200, admin_openapi, "Returns this OpenAPI description", .content_type = "application/json"},
	{"GET", "metrics", ADMIN_READ, ADMIN_SERVER, 200, get_metrics, "Returns metrics in Prometheus text format", .content_type = "text/plain"},
	{"GET", "v1/tests/idle", ADMIN_READ, ADMIN_SERVER, 204, await_idle, "For tests, on the control socket only: waits until no background work is running or due; 503 names what is still busy", idle_query},
	{"GET", "v1/health", ADMIN_READ, ADMIN_SERVER, 200, get_faults, "Lists problems that need attention", NULL, NULL, health_fields},
	{"POST", "v1/suspects/release", ADMIN_OPERATE, ADMIN_SERVER, 204, release_suspects, "Lets this node try the mail again that it has set aside after crashes"},
	{"GET", "v1/status", ADMIN_READ, ADMIN_SERVER, 200, get_status, "Shows the node's version, engine and readiness", NULL, NULL, status_fields},
	{"GET", "v1/blobs", ADMIN_OPERATE, ADMIN_SERVER, 200, get_audit, "Audits stored content for a few seconds and returns counts", walk_query, NULL, audit_fields},
	{"POST", "v1/blobs/tidy", ADMIN_OPERATE, ADMIN_SERVER, 200, tidy, "Audits stored content and schedules old orphans for removal", walk_query, NULL, tidied_fields},
};
/* clang-format on */
const struct admin_routes admin_status_routes = ADMIN_ROUTES(routes);
