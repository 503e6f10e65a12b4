/* Checks a Request object and runs its calls in order (RFC 8620 section 3). */

#include "base/clock.h"
#include "base/metric.h"
#include "front/jmap/core/request_private.h"
#include "front/jmap/james/delegation.h"

#define DEPTH_MAX 128
/* Each call has its own timeout, so that a long request does not starve its last calls. */
#define CALL_TIMEOUT_NS (120 * NS_PER_S)

METRIC_COUNTER(calls, "jmap_calls_total", "JMAP method calls");
METRIC_COUNTER(failed_calls, "jmap_call_errors_total", "JMAP method calls that returned an error");

struct jmap_limits jmap_limits = {.request_bytes = MIB(10),
	.upload_bytes = MIB(50),
	.concurrent_requests = 8,
	.concurrent_uploads = 4,
	.calls = 64,
	.objects_in_get = 1000,
	.objects_in_set = 1000,
	.query_results = 500000};

struct jmap_reply jmap_problem(const char *type, const char *limit, const char *detail)
{
	return (struct jmap_reply){
		400, json_pack("{so si so ss*}", "type",
			     json_sprintf("urn:ietf:params:jmap:error:%s", type), "status", 400,
			     "detail", jmap_text(slice_from_cstr(detail)), "limit", limit)};
}

/* Counts nesting and values without building anything. */
static void measure(struct slice text, size_t *ret_depth, size_t *ret_values)
{
	size_t depth = 0;
	bool is_in_string = false;
	*ret_depth = *ret_values = 0;
	for (size_t i = 0; i < text.len; i++) {
		char c = AT(text, i);
		is_in_string ^= c == '"';
		if (is_in_string) {
			i += c == '\\';
		} else if (c == '[' || c == '{') {
			depth++;
			*ret_depth = MAX_OF(*ret_depth, depth);
			++*ret_values;
		} else {
			depth -= depth && (c == ']' || c == '}');
			*ret_values += c == ',';
		}
	}
}

struct jmap_reply jmap_parse(struct slice text)
{
	size_t depth, values;
	json_error_t error;
	if (text.len > jmap_limits.request_bytes)
		return jmap_problem("limit", "maxSizeRequest", "The request is too large");
	if (slice_starts_with(text, SLICE("\xef\xbb\xbf")))
		text = slice_from(text, 3);
	measure(text, &depth, &values);
	if (depth > DEPTH_MAX)
		return jmap_problem("notJSON", NULL, "The request is nested too deeply");
	if (values > VALUES_MAX)
		return jmap_problem("limit", "maxSizeRequest", "The request has too many values");
	json_t *value = json_loadb(text.len ? text.ptr : "", text.len,
		JSON_REJECT_DUPLICATES | JSON_DECODE_ANY, &error);
	return value ? (struct jmap_reply){200, value} : jmap_problem("notJSON", NULL, error.text);
}

static bool is_invocation(const json_t *value)
{
	return json_array_size(value) == 3 && json_is_string(json_array_get(value, 0)) &&
	       json_is_object(json_array_get(value, 1)) && json_is_string(json_array_get(value, 2));
}

/* Returns NULL for a valid Request object, and otherwise what is wrong. */
static const char *find_defect(const json_t *request)
{
	const json_t *using = json_object_get(request, "using");
	const json_t *invocations = json_object_get(request, "methodCalls");
	json_t *created_ids = jmap_member(request, "createdIds"), *id;
	const char *name;
	if (!json_is_array(using) || !json_is_array(invocations))
		return "A request must be an object with the arrays using and methodCalls";
	for (size_t i = 0; i < json_array_size(using); i++)
		if (!json_is_string(json_array_get(using, i)))
			return "using must be an array of strings";
	for (size_t i = 0; i < json_array_size(invocations); i++)
		if (!is_invocation(json_array_get(invocations, i)))
			return "A method call must be an array of name, arguments and call id";
	bool are_ids = !created_ids || json_is_object(created_ids);
	json_object_foreach (created_ids, name, id)
		are_ids &= json_is_string(id);
	return are_ids ? NULL : "createdIds must be an object of strings";
}

static const char *find_unknown_capability(const json_t *using)
{
	for (size_t i = 0; i < json_array_size(using); i++) {
		const char *uri = json_string_value(json_array_get(using, i));
		size_t at = 0;
		while (at < jmap_capability_count && strcmp(jmap_capabilities[at]->uri, uri) != 0)
			at++;
		if (at == jmap_capability_count)
			return uri;
	}
	return NULL;
}

static const struct jmap_method *find_method(
	const char *name, const struct jmap_capability **ret_capability)
{
	for (size_t i = 0; i < jmap_capability_count; i++) {
		*ret_capability = jmap_capabilities[i];
		for (const struct jmap_method *method = jmap_capabilities[i]->methods;
			method && method->name; method++)
			if (strcmp(method->name, name) == 0)
				return method;
	}
	return NULL;
}

static struct error *check_arguments(struct jmap_call *call, const struct jmap_method *method)
{
	const char *name;
	json_t *value;
	json_object_foreach (call->arguments, name, value)
		if (method->arguments && strcmp(name, "accountId") != 0 &&
			!jmap_is_listed(method->arguments, name))
			return jmap_fail(call, "invalidArguments", "%s has no argument %s",
				method->name, name);
	return NULL;
}

static struct error *run_method(struct jmap_call *call, const char *name, bool is_implicit)
{
	const struct jmap_capability *capability = NULL;
	const struct jmap_method *method = find_method(name, &capability);
	if (!method)
		return jmap_fail(call, "unknownMethod", "Unknown method");
	if (!is_implicit && !jmap_is_using(call, capability->uri))
		return jmap_fail(
			call, "unknownMethod", "%s requires %s in using", name, capability->uri);
	TRY(jmap_resolve_references(call));
	TRY(check_arguments(call, method));
	if (method->has_no_account)
		return method->run(call);
	const char *id = json_string_value(json_object_get(call->arguments, "accountId"));
	if (!capability->excludes_delegates && jmap_id_parse(id, JMAP_ACCOUNT, &call->account.uuid))
		TRY(jmap_act_in(call->op, call->account, &call->user));
	TRY(jmap_argument_account(call, "accountId", "accountNotFound", &call->account));
	if (capability->is_personal && !principal_owns(call->user->who, call->account))
		return jmap_fail(call, "accountNotSupportedByMethod",
			"%s works only in your own account", name);
	if (method->needs_write_access)
		TRY(jmap_check_write_access(call));
	jmap_put(call->result, "accountId", jmap_id_json(JMAP_ACCOUNT, call->account.uuid));
	return method->run(call);
}

/* Runs one method call, adds its response, and returns whether it succeeded. Everything that the
 * call allocates in the arena is released afterwards. */
static bool run_call(
	const struct jmap_call *first, const json_t *invocation, json_t *call_id, bool is_implicit)
{
	struct jmap_call call = *first;
	struct op *op = call.op;
	struct arena_mark mark = arena_mark(&op->arena);
	json_t *name = json_array_get(invocation, 0);
	const uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + CALL_TIMEOUT_NS;
	call.arguments = json_array_get(invocation, 1);
	call.result = jmap_keep(&call, json_object());
	struct error *err = run_method(&call, json_string_value(name), is_implicit);
	jmap_add(call.request->responses,
		err ? json_pack("[soO]", "error", jmap_method_error(&call, err), call_id)
		    : json_pack("[OOO]", name, call.result, call_id));
	metric_add(&calls, 1);
	metric_add(&failed_calls, err != NULL);
	op->deadline_ns = deadline_ns;
	arena_release(&op->arena, mark);
	return !err;
}

static void run_calls(const struct jmap_call *first, const json_t *invocations)
{
	json_t *next_calls = first->request->next_calls;
	for (size_t i = 0; i < json_array_size(invocations); i++) {
		const json_t *invocation = json_array_get(invocations, i);
		json_t *call_id = json_array_get(invocation, 2);
		if (run_call(first, invocation, call_id, false))
			for (size_t k = 0; k < json_array_size(next_calls); k++)
				run_call(first, json_array_get(next_calls, k), call_id, true);
		json_array_clear(next_calls);
	}
}

static struct jmap_reply unavailable(struct jmap_call *call, const struct error *err)
{
	json_auto_t *error = jmap_method_error(call, err);
	return (struct jmap_reply){
		503, json_pack("{ss si sO}", "type", "about:blank", "status", 503, "detail",
			     json_object_get(error, "description"))};
}

static struct jmap_reply run_request(struct jmap_call *call, json_t *request)
{
	struct jmap_request *shared = call->request;
	json_t *created_ids = jmap_member(request, "createdIds");
	const char *session_state;
	/* The session's state is read first, because a failure after the calls would hide what they
	 * have done. */
	struct error *err = jmap_session_state(call->op, call->user, &session_state);
	if (err)
		return unavailable(call, err);
	shared->using = json_object_get(request, "using");
	if (created_ids)
		json_object_update(shared->created_ids, created_ids);
	run_calls(call, json_object_get(request, "methodCalls"));
	return (struct jmap_reply){200,
		json_pack("{sO sO* ss}", "methodResponses", shared->responses, "createdIds",
			created_ids ? shared->created_ids : NULL, "sessionState", session_state)};
}

struct jmap_reply jmap_run(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, json_t *request)
{
	struct jmap_call call;
	const char *defect = find_defect(request);
	if (defect)
		return jmap_problem("notRequest", NULL, defect);
	const char *unknown = find_unknown_capability(json_object_get(request, "using"));
	if (unknown)
		return jmap_problem("unknownCapability", NULL,
			arena_printf(&op->arena, "Unsupported capability: %.200s", unknown));
	if (json_array_size(json_object_get(request, "methodCalls")) > jmap_limits.calls)
		return jmap_problem("limit", "maxCallsInRequest", "The request has too many calls");
	op->actor = (struct actor){
		ACTOR_USER, user->address, user->credential_name, SLICE("jmap"), user->peer};
	jmap_call_begin(op, service, user, user->who.account, &call);
	struct jmap_reply reply = run_request(&call, request);
	jmap_call_end(&call);
	return reply;
}

bool jmap_sends_mail(const json_t *request)
{
	const json_t *list = json_object_get(request, "methodCalls");
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *name = json_string_value(json_array_get(json_array_get(list, i), 0));
		if (name &&
			(strcmp(name, "EmailSubmission/set") == 0 || strcmp(name, "MDN/send") == 0))
			return true;
	}
	return false;
}
