/* Serves James's health checks from this node's readiness and health findings. */

#include "admin/james/call.h"

#include "base/health.h"

enum health { HEALTHY, DEGRADED, UNHEALTHY };
static const char *const health_names[] = {"healthy", "degraded", "unhealthy"};

struct check {
	const char *name;
	enum health health;
	const char *cause; /* NULL: none */
};

#define CONCERN(name) (1U << HEALTH_##name)
#define STORES                                                                                   \
	(CONCERN(STORAGE) | CONCERN(READ_LEVEL) | CONCERN(WRITE_LEVEL) | CONCERN(DELETE_LEVEL) | \
		CONCERN(UNCERTAIN))

/* Only the first two components are listed, because together they cover all checks. The others let
 * a client ask for a part of those checks by James's name for it. */
#define LISTED 2
static const struct component {
	const char *name;
	bool needs_readiness;
	unsigned concerns;
} components[] = {
	{"Readiness", true},
	{"Findings", false, ~0U},
	{"Guice application lifecycle", true},
	{"IMAPHealthCheck", true},
	{"MailReceptionCheck", true, STORES | CONCERN(SERVICE) | CONCERN(QUEUE)},
	{"Cassandra backend", true, STORES},
	{"JPA Backend", true, STORES},
	{"OpenSearch Backend", false, CONCERN(INDEX)},
	{"RabbitMQ backend", false, CONCERN(NODES)},
	{"LDAP User Server", false, CONCERN(LOGINS)},
	{"EventDeadLettersHealthCheck", false, CONCERN(EVENTS)},
	{"MessageFastViewProjection", false, CONCERN(PROJECTIONS)},
	{"EmptyErrorMailRepository", false, CONCERN(REPOSITORIES)},
};

static json_t *check_json(struct arena *arena, const struct check *check)
{
	struct buf escaped = buf_in(arena);
	for (const char *c = check->name; *c; c++)
		buf_append(&escaped, *c == ' ' ? SLICE("%20") : slice_of(c, 1));
	return json_pack("{s:s, s:o, s:s, s:o}", "componentName", check->name,
		"escapedComponentName", admin_json_text(buf_as_slice(&escaped)), "status",
		health_names[check->health], "cause",
		check->cause ? admin_json_text(slice_from_cstr(check->cause)) : json_null());
}

static struct check judge(
	const struct component *component, const struct health_report *report, bool is_ready)
{
	if (component->needs_readiness && !is_ready)
		return (struct check){
			component->name, UNHEALTHY, "the node cannot accept mail now"};

	const char *cause = NULL;
	for (size_t i = 0; i < report->count; i++)
		if (component->concerns >> report->items[i].concern & 1)
			cause = arena_printf(report->arena, "%s%s" SLICE_FMT, cause ? cause : "",
				cause ? "\n" : "", SLICE_ARG(report->items[i].text));
	return (struct check){component->name, cause ? DEGRADED : HEALTHY, cause};
}

/* `chosen` has a bit for each component to check; 0 selects the listed components. The checks
 * bypass /v1, because the overall status needs no token. */
static enum health run_checks(struct james_call *call, unsigned chosen, json_t **ret_checks)
{
	const struct admin_context *context = call->request->context;
	struct health_report report = {&call->op->arena};
	context->find_faults(call->op, context->faults_context, &report);
	const bool is_ready = context->is_ready(context->ready_context);

	enum health worst = HEALTHY;
	*ret_checks = james_keep(call, json_array());
	for (size_t i = 0; i < ARRAY_SIZE(components); i++) {
		if (chosen ? !(chosen >> i & 1) : i >= LISTED)
			continue;
		const struct check check = judge(&components[i], &report, is_ready);
		worst = MAX_OF(worst, check.health);
		json_array_append_new(*ret_checks, check_json(report.arena, &check));
	}
	return worst;
}

static struct error *choose(struct james_call *call, struct slice name, unsigned *inout_chosen)
{
	for (size_t i = 0; i < ARRAY_SIZE(components); i++)
		if (slice_equal(name, slice_from_cstr(components[i].name))) {
			*inout_chosen |= 1U << i;
			return NULL;
		}
	return james_fail(call, 404, "no such component; Readiness and Findings cover all others");
}

/* Only a caller who may read the node's status may see the individual checks. */
static struct error *authorise(struct james_call *call)
{
	return james_v1(call, V1("GET", "status"), NULL);
}

static void set_status(struct james_call *call, enum health health)
{
	if (health >= (james_parameter(call, "strict").ptr ? DEGRADED : UNHEALTHY))
		call->status = 503;
}

static struct error *show_overall(struct james_call *call)
{
	const struct slice name = james_parameter(call, "check");
	unsigned chosen = 0;
	if (name.ptr)
		TRY(choose(call, name, &chosen));

	json_t *checks;
	const enum health health = run_checks(call, chosen, &checks);
	set_status(call, health);
	call->answer = json_pack("{s:s}", "status", health_names[health]);
	struct error *err = authorise(call);
	if (!err)
		json_object_set(call->answer, "checks", checks);
	return james_allow(call, 401, james_allow(call, 403, err));
}

static struct error *list_checks(struct james_call *call)
{
	json_t *checks;
	TRY(authorise(call));
	run_checks(call, 0, &checks);
	call->answer = json_incref(checks);
	return NULL;
}

static struct error *show_check(struct james_call *call)
{
	unsigned chosen = 0;
	json_t *checks;
	TRY(authorise(call));
	TRY(choose(call, call->names[0], &chosen));
	set_status(call, run_checks(call, chosen, &checks));
	call->answer = json_incref(json_array_get(checks, 0));
	return NULL;
}

/* clang-format off */
const struct james_route james_health_routes[] = {
	{"GET", "healthcheck", 200, show_overall, "strict check", JAMES_OPEN},
	{"GET", "healthcheck/checks", 200, list_checks},
	{"GET", "healthcheck/checks/*", 200, show_check, "strict"},
	{0},
};
/* clang-format on */
