/* Finds the route of a James request, reads its input, and writes its response. */

#include "base/quantity.h"
#include "base/sync.h"
#include "format/text/charset.h"
#include "admin/james/call.h"

static const struct james_route *const tables[] = {james_address_routes, james_connection_routes,
	james_dead_letter_routes, james_domain_routes, james_health_routes, james_mailbox_routes,
	james_maintenance_routes, james_queue_routes, james_quota_routes, james_repository_routes,
	james_rule_list_routes, james_task_routes, james_user_routes, james_user_setting_routes,
	james_vault_routes};

static struct mutex exclusive = MUTEX_INIT;

/* ---- Input ---- */

json_t *james_keep(struct james_call *call, json_t *value)
{
	if (value)
		json_array_append_new(call->kept, value);
	return value;
}

struct slice james_parameter(const struct james_call *call, const char *name)
{
	const struct admin_request *request = call->request;
	for (size_t i = 0; i < request->argument_count; i++)
		if (slice_equal(request->arguments[i].name, slice_from_cstr(name)))
			return request->arguments[i].value.len ? request->arguments[i].value
							       : SLICE("");
	return SLICE_NONE;
}

bool james_parameter_is(const struct james_call *call, const char *name, const char *value)
{
	return slice_equal_nocase(james_parameter(call, name), slice_from_cstr(value));
}

struct error *james_require(struct james_call *call, const char *name, const char *value)
{
	if (james_parameter_is(call, name, value))
		return NULL;
	return james_fail(call, 400, "the parameter \"%s\" must be %s", name, value);
}

struct error *james_number(
	struct james_call *call, const char *name, uint64_t min, uint64_t *inout_number)
{
	struct slice text = james_parameter(call, name);
	if (!text.ptr || (slice_parse_u64(text, inout_number) && *inout_number >= min &&
				 *inout_number <= INT32_MAX))
		return NULL;
	return james_fail(call, 400, "\"%s\" must be an integer between %llu and %d", name,
		(unsigned long long)min, INT32_MAX);
}

struct error *james_duration(
	struct james_call *call, const char *name, uint64_t bare_ms, uint64_t *inout_ms)
{
	struct slice text = james_parameter(call, name);
	if (!text.ptr)
		return NULL;
	TRY(quantity_parse_duration(call->op, text, bare_ms, inout_ms));
	return *inout_ms ? NULL : james_fail(call, 400, "\"%s\" must be positive", name);
}

struct error *james_window(struct james_call *call, json_t *list)
{
	uint64_t offset = 0, limit = INT32_MAX;
	TRY(james_number(call, "offset", 0, &offset));
	TRY(james_number(call, "limit", 1, &limit));
	json_t *window = james_keep(call, json_array());
	for (size_t i = offset; i < json_array_size(list) && i - offset < limit; i++)
		json_array_append(window, json_array_get(list, i));
	json_array_clear(list);
	json_array_extend(list, window);
	return NULL;
}

struct slice james_body_text(const struct james_call *call)
{
	return slice_trim(buf_as_slice(&call->request->upload));
}

struct error *james_body(struct james_call *call, json_t **ret_object)
{
	struct slice text = james_body_text(call);
	*ret_object =
		james_keep(call, json_loadb(text.ptr, text.len, JSON_REJECT_DUPLICATES, NULL));
	if (!json_is_object(*ret_object))
		return james_fail(call, 400, "the body must be a JSON object");
	return NULL;
}

/* ---- Routes ---- */

bool james_has_path(const struct admin_request *request)
{
	if (request->is_self_service)
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(tables) && request->part_count; i++)
		for (const struct james_route *route = tables[i]; route->method; route++)
			if (slice_equal(request->parts[0],
				    slice_of(route->path, strcspn(route->path, "/"))))
				return true;
	return false;
}

/* A trailing slash is ignored, except for DELETE and PATCH. A script sends such a slash for an
 * empty name, and without the name these methods apply to every mailbox or mail. */
static size_t count_parts(const struct admin_request *request)
{
	bool is_strict =
		strcmp(request->method, "DELETE") == 0 || strcmp(request->method, "PATCH") == 0;
	return request->part_count - (!is_strict && !request->parts[request->part_count - 1].len);
}

/* Returns true if the request's path matches the route's, and stores the segment for each * in
 * call->names. */
static bool path_matches(struct james_call *call, const struct james_route *route)
{
	const struct admin_request *request = call->request;
	size_t count = count_parts(request);
	struct slice rest = slice_from_cstr(route->path), part;
	size_t at = 0, names = 0;
	memset(call->names, 0, sizeof(call->names));
	for (; slice_split(&rest, '/', &part); at++) {
		if (at == count || !request->parts[at].len)
			return false;
		if (slice_equal(part, SLICE("*")))
			call->names[names++] = request->parts[at];
		else if (!slice_equal(part, request->parts[at]))
			return false;
	}
	return at == count;
}

/* Sets call->route. If the path does not support the request's method, returns the methods that it
 * does support. */
static const char *find_route(struct james_call *call)
{
	const char *method = call->request->method, *allow = NULL;
	for (size_t i = 0; i < ARRAY_SIZE(tables); i++)
		for (const struct james_route *route = tables[i]; route->method; route++) {
			if (!path_matches(call, route))
				continue;
			if (strcmp(route->method, method) == 0 ||
				(strcmp(route->method, "GET") == 0 &&
					strcmp(method, "HEAD") == 0)) {
				call->route = route;
				return NULL;
			}
			allow = allow ? arena_printf(
						&call->op->arena, "%s, %s", allow, route->method)
				      : route->method;
		}
	return allow;
}

/* /v1 checks the exact role. This coarser check covers the calls that end up making no /v1
 * request. */
static struct error *check_caller(struct james_call *call)
{
	struct admin_request *request = call->request;
	bool is_open = call->route && call->route->flags & JAMES_OPEN;
	bool only_reads =
		strcmp(request->method, "GET") == 0 || strcmp(request->method, "HEAD") == 0;
	if (request->caller.role < ADMIN_READ && !is_open) {
		request->challenge = "Bearer realm=\"holdfast\"";
		return james_fail(call, 401, "%s",
			request->hold_ms ? "the token is unknown or has expired"
					 : "an administrator's token is required");
	}
	if (!only_reads && request->caller.role < ADMIN_OPERATE)
		return james_fail(call, 403, "this token does not permit the request");
	return NULL;
}

static bool is_text(struct slice text)
{
	return utf8_is_valid(text) && slice_find_char(text, '\0') == text.len;
}

static bool is_accepted(const struct james_route *route, struct slice name)
{
	struct slice rest = slice_from_cstr(route->parameters), word;
	while (slice_split(&rest, ' ', &word))
		if (slice_equal(word, name))
			return true;
	return false;
}

/* Unknown parameters are refused, because an ignored filter could make a request delete more than
 * the caller meant. */
static struct error *check_input(struct james_call *call)
{
	const struct admin_request *request = call->request;
	if (request->is_too_big)
		return james_fail(call, 413, "the request is too large");
	for (size_t i = 0; i < request->part_count; i++)
		if (!is_text(request->parts[i]))
			return james_fail(call, 400, "the path must be UTF-8");
	for (size_t i = 0; i < request->argument_count; i++) {
		const struct admin_argument *argument = &request->arguments[i];
		if (!is_text(argument->name) || !is_text(argument->value))
			return james_fail(call, 400, "the query must be UTF-8");
		if (!is_accepted(call->route, argument->name))
			return james_fail(call, 400,
				"the parameter \"" SLICE_FMT "\" is not supported",
				SLICE_ARG(argument->name));
	}
	return NULL;
}

static struct error *run(struct james_call *call)
{
	const char *allow = find_route(call);
	TRY(check_caller(call));
	call->request->allow = allow;
	if (allow)
		return james_fail(call, 405, "method not allowed for this path");
	if (!call->route)
		return james_fail(call, 404, "this WebAdmin route is not supported");
	TRY(check_input(call));
	call->status = call->route->status;
	if (!(call->route->flags & JAMES_EXCLUSIVE))
		return call->route->handler(call);
	AUTO_LOCK(&exclusive);
	return call->route->handler(call);
}

/* ---- Responses ---- */

static void write_json(struct admin_request *request, const json_t *json)
{
	char *text = json_dumps(json, JSON_COMPACT | JSON_ENCODE_ANY);
	request->content_type = "application/json";
	request->text.len = 0;
	buf_append(&request->text, slice_from_cstr(text));
	free(text);
}

static const char *error_type(unsigned status, bool is_argument)
{
	if (status >= 500 || status == 408)
		return "ServerError";
	if (status == 409)
		return "WrongState";
	return status == 404 && !is_argument ? "notFound" : "InvalidArgument";
}

static void write_error(struct admin_request *request, struct slice message, bool is_argument)
{
	json_t *json = json_pack("{s:i, s:s, s:o, s:n, s:n}", "statusCode", (int)request->status,
		"type", error_type(request->status, is_argument), "message",
		admin_json_text(message), "details", "cause");
	write_json(request, json);
	json_decref(json);
}

void james_translate_problem(struct admin_request *request)
{
	if (slice_equal(
		    slice_from_cstr(request->content_type), SLICE("application/problem+json")) &&
		james_has_path(request))
		write_error(request, james_text(request->answer, "detail"), false);
}

static void answer_error(struct james_call *call, const struct error *err)
{
	const char *message = err->message;
	if (call->has_changed)
		message = arena_printf(&call->op->arena,
			"earlier steps of the request were applied, but a later one failed: %s",
			message);
	/* An error from a parser has no HTTP status, and becomes a 400. */
	call->request->status = call->failure && call->failure != 422 ? call->failure : 400;
	write_error(call->request, slice_from_cstr(message),
		call->route && call->route->flags & JAMES_ARGUMENT);
}

uint64_t james_answer(struct admin_request *request)
{
	struct james_call call = {.request = request, .op = &request->op, .kept = json_array()};
	struct error *err = run(&call);
	request->status = call.again_ns ? 0 : call.status;
	if (err)
		answer_error(&call, err);
	else if (call.answer)
		write_json(request, call.answer);
	json_decref(call.answer);
	json_decref(call.kept);
	return call.again_ns;
}
