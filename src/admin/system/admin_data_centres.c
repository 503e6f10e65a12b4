/* The routes that show the data centres, give orders about them, and move one account. */

#include "base/clock.h"
#include "storage/cluster/data_centres.h"
#include "storage/cluster/nodes.h"
#include "storage/engine/sites.h"
#include "admin/admin_private.h"
#include "mail/merge/merge.h"
#include "jobs/task/reconcile_kind.h"
#include "jobs/task/task.h"

/* A node counts as silent after six missed heartbeats. */
#define SILENT_US (30 * US_PER_S)
/* The status is needed most during a cut, so its reads have short deadlines and do not wait for the
 * store's own timeout. */
#define READ_NS (2 * NS_PER_S)
#define READ_IN_CUT_NS (500 * NS_PER_MS)

static const char *const states[] = {"in", "out", "returned", "removed", NULL};

static const struct admin_field centre_fields[] = {
	{"name", ADMIN_TEXT, "Cassandra's name for it; empty with RocksDB"},
	{"local", ADMIN_BOOL, "Whether this node is in it"},
	{"state", ADMIN_TEXT, "The state", .choices = states},
	{"since_us", ADMIN_TIME, "When it entered the state; null if it was always in",
		ADMIN_NULLABLE},
	{"answers", ADMIN_BOOL, "Whether a quorum of its replicas answers this node"},
	{"draining", ADMIN_BOOL, "Whether its accounts are being moved away"},
	{"heir", ADMIN_TEXT, "Where its accounts go while it is out, removed or draining",
		ADMIN_NULLABLE},
	{"nodes", ADMIN_NUMBER, "Its Holdfast nodes with a heartbeat in the last 30 seconds"},
	{"unreplicated_messages", ADMIN_NUMBER,
		"Acknowledged messages that those nodes have not sent to every data centre"},
	{"replication_lag_us", ADMIN_NUMBER,
		"Age of the oldest change that those nodes have not sent, in microseconds"},
	{"reconciled", ADMIN_BOOL,
		"Whether its reconcile task has finished for the latest order; null if unknown",
		ADMIN_NULLABLE},
	{0},
};
static const struct admin_field reconcile_fields[] = {
	{"id", ADMIN_UUID, "The task"},
	{"state", ADMIN_TEXT, "The task's state"},
	{"counts", ADMIN_COUNTS, "The task's counters"},
	{0},
};
static const struct admin_field status_fields[] = {
	{"data_centers", ADMIN_LIST, "In the order of their registration", .fields = centre_fields},
	{"cut", ADMIN_BOOL, "Whether replication to a data centre that is not out is interrupted"},
	{"directory_writable", ADMIN_BOOL,
		"Whether users and domains can be changed, which needs a majority of all replicas"},
	{"reconcile", ADMIN_OBJECT, "This data centre's latest reconcile task", ADMIN_OPTIONAL,
		.fields = reconcile_fields},
	{"findings", ADMIN_TEXTS, "Why a part of this status could not be read"},
	{0},
};
static const struct admin_field drain_fields[] = {
	{"to", ADMIN_TEXT, "The heir; default: the only other data centre that is in",
		ADMIN_OPTIONAL, 1, SITE_NAME_MAX},
	{0},
};
static const struct admin_field failover_fields[] = {
	{"to", ADMIN_TEXT, "The heir", 0, 1, SITE_NAME_MAX},
	{"force", ADMIN_BOOL, "Accept an heir that has returned and not rejoined", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field rejoin_query[] = {
	{"force", ADMIN_BOOL, "Accept a data centre of which Cassandra has recorded no repair",
		ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field move_fields[] = {
	{"to", ADMIN_TEXT, "The new home", 0, 1, SITE_NAME_MAX}, {0}};

static struct engine *engine_of(struct admin_request *request)
{
	return mail_store_engine(request->context->store);
}

/* ---- Status ---- */

struct status {
	struct op *op;
	struct engine *engine;
	struct node_info *nodes;
	size_t node_count;
	json_t *findings;
};

static struct op *within(struct op *op, uint64_t wait_ns)
{
	op->deadline_ns = clock_monotonic_ns() + wait_ns;
	return op;
}

static bool succeeded(struct status *status, struct error *err)
{
	if (err)
		json_array_append_new(status->findings,
			admin_json_text(slice_from_cstr(error_chain(&status->op->arena, err))));
	return !err;
}

static void add_nodes(const struct status *status, struct slice name, json_t *centre)
{
	uint64_t live = 0, messages = 0, lag_us = 0, now_us = clock_realtime_us();
	for (size_t i = 0; i < status->node_count; i++) {
		const struct node_info *node = &status->nodes[i];
		if (!slice_equal(node->datacenter, name) || node->seen_us + SILENT_US < now_us)
			continue;
		live++;
		messages += node->unreplicated_messages;
		lag_us = MAX_OF(lag_us, node->replication_lag_us);
	}
	json_object_set_new(centre, "nodes", json_integer((json_int_t)live));
	json_object_set_new(centre, "unreplicated_messages", json_integer((json_int_t)messages));
	json_object_set_new(centre, "replication_lag_us", json_integer((json_int_t)lag_us));
}

static json_t *reconciled_json(struct status *status, struct site site)
{
	bool is_finished;
	if (!sites_are_several(status->engine->sites))
		return json_true();
	if (!site.answers)
		return json_null();
	struct error *err = task_reconcile_is_finished(within(status->op, READ_NS), status->engine,
		slice_from_cstr(site.name), &is_finished);
	return succeeded(status, err) ? json_boolean(is_finished) : json_null();
}

static json_t *centre_json(struct status *status, unsigned number)
{
	struct sites *sites = status->engine->sites;
	const struct site site = sites_get(sites, number);
	struct slice name = slice_from_cstr(site.name ? site.name : "");
	bool has_heir = site.is_draining || site.state == SITE_OUT || site.state == SITE_REMOVED;
	json_t *centre = json_pack("{s:o, s:b, s:s, s:o, s:b, s:b, s:o}", "name",
		admin_json_text(name), "local", number == sites_local(sites), "state",
		site_state_name(site.state), "since_us",
		site.since_us ? json_integer((json_int_t)site.since_us) : json_null(), "answers",
		site.answers, "draining", site.is_draining, "heir",
		has_heir ? admin_json_text(slice_from_cstr(sites_get(sites, site.heir).name))
			 : json_null());
	add_nodes(status, name, centre);
	json_object_set_new(centre, "reconciled", reconciled_json(status, site));
	return centre;
}

static void add_reconcile_task(struct status *status, json_t *answer)
{
	struct task_entry *tasks;
	size_t count;
	if (!sites_are_several(status->engine->sites) ||
		!succeeded(status,
			task_list(within(status->op, READ_NS), status->engine, &tasks, &count)))
		return;
	while (count && !slice_equal(tasks[count - 1].task.kind, SLICE("reconcile")))
		count--;
	if (!count)
		return;
	const struct task_entry *last = &tasks[count - 1];
	json_object_set_new(answer, "reconcile",
		json_pack("{s:s, s:s, s:o}", "id", uuid_text(&status->op->arena, last->id), "state",
			task_state_name(last->task.state), "counts",
			admin_task_counts_json(&last->task)));
}

static struct error *get_status(struct admin_request *request)
{
	struct op *op = &request->op;
	struct engine *engine = engine_of(request);
	struct status status = {.op = op, .engine = engine, .findings = json_array()};
	uint64_t deadline_ns = op->deadline_ns;
	bool is_cut = sites_are_cut(engine->sites);
	json_t *centres = json_array();
	succeeded(
		&status, node_list(within(op, READ_NS), engine, &status.nodes, &status.node_count));
	for (unsigned i = 0; i < sites_count(engine->sites); i++)
		json_array_append_new(centres, centre_json(&status, i));
	bool has_majority =
		!engine->sites ||
		data_centres_have_majority(within(op, is_cut ? READ_IN_CUT_NS : READ_NS), engine);
	request->answer = json_pack("{s:o, s:b, s:b, s:o}", "data_centers", centres, "cut", is_cut,
		"directory_writable", has_majority, "findings", status.findings);
	add_reconcile_task(&status, request->answer);
	op->deadline_ns = deadline_ns;
	return NULL;
}

/* ---- Orders ---- */

static struct error *post_drain(struct admin_request *request)
{
	return data_centre_drain(&request->op, engine_of(request), request->parts[2],
		admin_text_field(request, "to"));
}

static struct error *post_failover(struct admin_request *request)
{
	return data_centre_failover(&request->op, engine_of(request), request->parts[2],
		admin_text_field(request, "to"),
		json_is_true(json_object_get(request->body, "force")));
}

static struct error *post_rejoin(struct admin_request *request)
{
	return data_centre_rejoin(&request->op, engine_of(request), request->parts[2],
		slice_equal(admin_argument(request, "force"), SLICE("true")), &request->warning);
}

static struct error *post_move(struct admin_request *request)
{
	struct op *op = &request->op;
	struct user_info user;
	unsigned home;
	TRY(data_centre_find(op, engine_of(request), admin_text_field(request, "to"), &home));
	TRY(user_get(op, request->context->accounts, request->parts[2], &user));
	return account_move(op, request->context->store, user.account, home);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/data-centers", ADMIN_READ, ADMIN_SERVER, 200, get_status, "Shows the data centres and their replication", NULL, NULL, status_fields},
	{"POST", "v1/data-centers/{data_center}/drain", ADMIN_ADMIN, ADMIN_SERVER, 204, post_drain, "Starts moving every account out of a data centre", NULL, drain_fields},
	{"POST", "v1/data-centers/{data_center}/failover", ADMIN_ADMIN, ADMIN_SERVER, 204, post_failover, "Has another data centre take over an unreachable one's accounts and queue", NULL, failover_fields},
	{"POST", "v1/data-centers/{data_center}/rejoin", ADMIN_ADMIN, ADMIN_SERVER, 204, post_rejoin, "Declares a returned data centre repaired, or ends its drain", rejoin_query},
	{"POST", "v1/users/{address}/move", ADMIN_ADMIN, ADMIN_SERVER, 204, post_move, "Moves an account's home to another data centre", NULL, move_fields},
};
/* clang-format on */
const struct admin_routes admin_data_centre_routes = ADMIN_ROUTES(routes);
