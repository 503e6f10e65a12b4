/* Generates the OpenAPI 3.1 description from the route tables. */

#include "admin/admin_self_service.h"

#define PROBLEM "#/components/schemas/Problem"

static const struct admin_field problem_fields[] = {
	{"type", ADMIN_TEXT, "Always about:blank; the status identifies the problem"},
	{"title", ADMIN_TEXT, "The HTTP reason phrase"},
	{"status", ADMIN_NUMBER, "The HTTP status"},
	{"detail", ADMIN_TEXT, "A human-readable explanation"},
	{"kind", ADMIN_TEXT, "The server's internal error kind", ADMIN_OPTIONAL},
	{"operation", ADMIN_TEXT, "The operation id, for searching the log", ADMIN_OPTIONAL},
	{0},
};

static const char *const role_names[] = {[ADMIN_OPEN] = "none",
	[ADMIN_READ] = "read",
	[ADMIN_OPERATE] = "operate",
	[ADMIN_ADMIN] = "admin"};

static json_t *parameter(const struct admin_field *field, const char *where)
{
	bool is_needed = !(field->flags & ADMIN_OPTIONAL);
	return json_pack("{s:s, s:s, s:b, s:o}", "name", field->name, "in", where, "required",
		is_needed, "schema", admin_field_schema(field, true));
}

static void add_path_parameters(json_t *list, const char *path)
{
	struct slice rest = slice_from_cstr(path);
	struct slice part;
	while (slice_split(&rest, '/', &part))
		if (slice_starts_with(part, SLICE("{")))
			json_array_append_new(list,
				parameter(admin_path_field(slice_range(part, 1, part.len - 1)),
					"path"));
}

static void add_query_parameters(json_t *list, const struct admin_field *fields)
{
	for (; fields && fields->name; fields++)
		json_array_append_new(list, parameter(fields, "query"));
}

static json_t *parameters_of(const struct admin_route *route)
{
	json_t *list = json_array();
	add_path_parameters(list, route->path);
	add_query_parameters(list, route->query);
	if (route->is_paged)
		add_query_parameters(list, admin_page_fields);
	return list;
}

static void add_problem(json_t *answers, unsigned status, const char *description)
{
	char name[8];
	snprintf(name, sizeof(name), "%u", status);
	json_object_set_new(answers, name,
		json_pack("{s:s, s:{s:{s:{s:s}}}}", "description", description, "content",
			"application/problem+json", "schema", "$ref", PROBLEM));
}

static json_t *answer_schema(const struct admin_route *route)
{
	json_t *schema = admin_object_schema(route->answer, false);
	if (!route->is_paged)
		return schema;
	json_object_set_new(json_object_get(schema, "properties"), "next",
		json_pack("{s:[s, s], s:s}", "type", "string", "null", "description",
			"The \"after\" value for the next page; null on the last page"));
	json_array_append_new(json_object_get(schema, "required"), json_string("next"));
	return schema;
}

static json_t *good_answer(const struct admin_route *route, unsigned status)
{
	json_t *answer = json_pack("{s:s}", "description",
		status == MHD_HTTP_CREATED      ? "Created"
		: status == MHD_HTTP_NO_CONTENT ? "Done"
						: "Success");
	if (status == MHD_HTTP_CREATED)
		json_object_set_new(answer, "headers",
			json_pack("{s:{s:s, s:b, s:{s:s}}}", "Location", "description",
				"The location", "required", false, "schema", "type", "string"));
	if (route->answer && status != MHD_HTTP_NO_CONTENT)
		json_object_set_new(answer, "content",
			json_pack("{s:{s:o}}", "application/json", "schema", answer_schema(route)));
	else if (route->content_type)
		json_object_set_new(answer, "content",
			json_pack(
				"{s:{s:{s:s}}}", route->content_type, "schema", "type", "string"));
	return answer;
}

static json_t *answers_of(const struct admin_route *route)
{
	char status[8];
	json_t *answers = json_object();
	snprintf(status, sizeof(status), "%u", route->status);
	json_object_set_new(answers, status, good_answer(route, route->status));
	/* A 204 route with an `answer` has a body only if the client prefers a body and there is
	 * something to report. */
	if (route->status == MHD_HTTP_NO_CONTENT && route->answer)
		json_object_set_new(answers, "200", good_answer(route, MHD_HTTP_OK));
	add_problem(answers, MHD_HTTP_BAD_REQUEST, "The request is malformed");
	if (route->role != ADMIN_OPEN) {
		add_problem(answers, MHD_HTTP_UNAUTHORIZED, "A token is required");
		add_problem(answers, MHD_HTTP_FORBIDDEN, "The token does not permit this request");
	} else if (self_service_is_exclusive(route)) {
		add_problem(answers, MHD_HTTP_FORBIDDEN,
			"The link is not valid, or this is not the self-service listener");
	}
	add_problem(answers, MHD_HTTP_NOT_FOUND, "Not found");
	if (strcmp(route->method, "GET") != 0)
		add_problem(answers, MHD_HTTP_CONFLICT,
			"The resource already exists or was changed concurrently");
	if (route->body) {
		add_problem(answers, MHD_HTTP_CONTENT_TOO_LARGE, "The body is too large");
		add_problem(answers, MHD_HTTP_UNSUPPORTED_MEDIA_TYPE, "The body is not JSON");
	}
	add_problem(answers, MHD_HTTP_UNPROCESSABLE_CONTENT,
		"The request is well-formed, but a value is invalid");
	add_problem(answers, MHD_HTTP_INTERNAL_SERVER_ERROR,
		"Stored data is damaged, or an internal error occurred");
	add_problem(answers, MHD_HTTP_SERVICE_UNAVAILABLE,
		"The store is unavailable, or the outcome is not yet known");
	add_problem(answers, MHD_HTTP_INSUFFICIENT_STORAGE, "A limit was exceeded");
	return answers;
}

/* For example, "GET v1/users/{address}/quota" becomes "get_users_address_quota". */
static const char *operation_id(struct arena *arena, const struct admin_route *route)
{
	struct buf id = buf_in(arena);
	struct slice rest = slice_from_cstr(route->path);
	struct slice part;
	for (const char *at = route->method; *at; at++)
		buf_append_char(&id, ascii_lower(*at));
	while (slice_split(&rest, '/', &part)) {
		if (slice_equal(part, SLICE("v1")))
			continue;
		buf_append_char(&id, '_');
		for (size_t i = 0; i < part.len; i++)
			if (AT(part, i) != '{' && AT(part, i) != '}')
				buf_append_char(
					&id, ascii_is_alpha(AT(part, i)) ? AT(part, i) : '_');
	}
	return arena_cstr(arena, buf_as_slice(&id));
}

static const char *tag_of(struct arena *arena, const struct admin_route *route)
{
	struct slice rest = slice_from_cstr(route->path);
	struct slice part;
	slice_split(&rest, '/', &part);
	if (slice_equal(part, SLICE("v1")))
		slice_split(&rest, '/', &part);
	return arena_cstr(arena, part);
}

static json_t *operation_of(struct arena *arena, const struct admin_route *route)
{
	json_t *operation = json_pack("{s:s, s:s, s:[s], s:o, s:o, s:s}", "operationId",
		operation_id(arena, route), "summary", route->summary, "tags", tag_of(arena, route),
		"parameters", parameters_of(route), "responses", answers_of(route), "x-role",
		role_names[route->role]);
	json_object_set_new(operation, "security",
		route->role == ADMIN_OPEN ? json_array() : json_pack("[{s:[]}]", "token"));
	if (route->body)
		json_object_set_new(operation, "requestBody",
			json_pack("{s:b, s:{s:{s:o}}}", "required", true, "content",
				"application/json", "schema",
				admin_object_schema(route->body, true)));
	return operation;
}

static void add_route(struct arena *arena, json_t *paths, const struct admin_route *route)
{
	const char *path = arena_printf(arena, "/%s", route->path);
	json_t *item = json_object_get(paths, path);
	if (!item) {
		item = json_object();
		json_object_set_new(paths, path, item);
	}
	struct buf method = buf_in(arena);
	for (const char *at = route->method; *at; at++)
		buf_append_char(&method, ascii_lower(*at));
	json_object_set_new(
		item, arena_cstr(arena, buf_as_slice(&method)), operation_of(arena, route));
}

struct error *admin_openapi(struct admin_request *request)
{
	struct arena *arena = &request->op.arena;
	const struct admin_route *route;
	json_t *paths = json_object();
	for (size_t i = 0; (route = admin_route_at(i)); i++)
		add_route(arena, paths, route);
	request->answer = json_pack("{s:s, s:{s:s, s:s, s:s}, s:o, s:{s:{s:o}, s:{s:{s:s, s:s}}}}",
		"openapi", "3.1.0", "info", "title", "Holdfast administration", "version",
		request->context->version, "description",
		"Times are microseconds since 1970. Lists are paged: pass a response's \"next\" as "
		"\"after\" in the following request. Errors are problem details (RFC 9457).",
		"paths", paths, "components", "schemas", "Problem",
		admin_object_schema(problem_fields, false), "securitySchemes", "token", "type",
		"http", "scheme", "bearer");
	return NULL;
}
