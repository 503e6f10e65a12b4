/* Takes an admin API request from its route to its response. The route's row declares the required
 * role, the valid parameters and body, and the scope of domains. These requirements are checked
 * here in that order before the handler runs, so a caller without the role learns nothing from
 * validation. An error becomes a problem document (RFC 9457) through one table of error kinds.
 * Changes by authenticated callers are logged whether they succeed or not. */

#include <assert.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/json_text.h"
#include "base/log.h"
#include "admin/system/admin_pop3_profile.h"
#include "admin/admin_login.h"
#include "admin/admin_self_service.h"
#include "mail/store/store.h"
#include "storage/engine/rows.h"
#include "storage/schema/directory.h"
#include "admin/admin_view.h"

#define PAGE_NS (2 * NS_PER_S)

static const struct {
	unsigned status;
	bool shows_message; /* if false, the client gets `standard`; details are only logged */
	const char *standard;
	/* The text adds "nothing was changed", unless the request may have written. */
	bool says_unchanged;
} answers[] = {
	[ERR_INVALID] = {MHD_HTTP_UNPROCESSABLE_CONTENT, true, "invalid request"},
	[ERR_DENIED] = {MHD_HTTP_FORBIDDEN, true, "not allowed"},
	[ERR_NOT_FOUND] = {MHD_HTTP_NOT_FOUND, true, "not found"},
	[ERR_EXISTS] = {MHD_HTTP_CONFLICT, true, "already exists"},
	[ERR_LIMIT] = {MHD_HTTP_INSUFFICIENT_STORAGE, true, "limit exceeded"},
	[ERR_CONFLICT] = {MHD_HTTP_CONFLICT, false, "changed concurrently; try again"},
	[ERR_UNAVAILABLE] = {MHD_HTTP_SERVICE_UNAVAILABLE, false, "the store is unavailable", true},
	[ERR_TIMEOUT] = {MHD_HTTP_SERVICE_UNAVAILABLE, false, "the request timed out", true},
	[ERR_UNCERTAIN] = {MHD_HTTP_SERVICE_UNAVAILABLE, false, "the outcome is not yet known"},
	[ERR_CORRUPT] = {MHD_HTTP_INTERNAL_SERVER_ERROR, false, "stored data is damaged"},
	[ERR_CANCELLED] = {MHD_HTTP_SERVICE_UNAVAILABLE, false, "the server is stopping"},
	[ERR_INTERNAL] = {MHD_HTTP_INTERNAL_SERVER_ERROR, false, "internal error"},
};
static_assert(ARRAY_SIZE(answers) == ERR_KIND_COUNT, "an answer for each kind of error");

/* ---- The request line ---- */

bool admin_path_parse(struct admin_request *request, const char *url)
{
	struct slice rest = slice_from_cstr(url);
	struct slice part;
	if (!slice_starts_with(rest, SLICE("/")))
		return false;
	rest = slice_from(rest, 1);
	while (slice_split(&rest, '/', &part)) {
		if (request->part_count == ADMIN_PATH_PARTS_MAX ||
			!percent_decode(
				&request->op.arena, part, &request->parts[request->part_count++]))
			return false;
	}
	return true;
}

bool admin_add_argument(struct admin_request *request, const char *name, const char *value)
{
	struct admin_argument *argument = &request->arguments[request->argument_count];
	if (request->argument_count == ADMIN_ARGUMENTS_MAX ||
		!percent_decode(&request->op.arena, slice_from_cstr(name), &argument->name) ||
		!percent_decode(
			&request->op.arena, slice_from_cstr(value ? value : ""), &argument->value))
		return false;
	for (size_t i = 0; i < request->argument_count; i++)
		if (slice_equal(request->arguments[i].name, argument->name))
			return false;
	request->argument_count++;
	return true;
}

/* ---- Helpers for handlers ---- */

json_t *admin_json_text(struct slice text)
{
	json_t *json = json_stringn(text.ptr ? text.ptr : "", text.len);
	/* JSON cannot hold invalid UTF-8, so such a string becomes "?". */
	return json ? json : json_string("?");
}

struct slice admin_text_field(struct admin_request *request, const char *name)
{
	return json_member_slice(request->body, name);
}

uint64_t admin_number_field(struct admin_request *request, const char *name)
{
	uint64_t number;
	admin_whole_number(json_object_get(request->body, name), &number);
	return number;
}

struct slice admin_argument(struct admin_request *request, const char *name)
{
	for (size_t i = 0; i < request->argument_count; i++)
		if (slice_equal(request->arguments[i].name, slice_from_cstr(name)))
			return request->arguments[i].value;
	return SLICE_NONE;
}

uint64_t admin_number_argument(struct admin_request *request, const char *name)
{
	uint64_t number = 0;
	bool is_there = slice_parse_u64(admin_argument(request, name), &number);
	return is_there ? number : 0;
}

struct slice admin_folder_path(struct admin_request *request, struct slice path)
{
	const size_t end = slice_find_char(path, '/');
	if (!slice_equal_nocase(slice_range(path, 0, end), SLICE("INBOX")))
		return path;
	return slice_printf(
		&request->op.arena, "INBOX" SLICE_FMT, SLICE_ARG(slice_from(path, end)));
}

struct error *admin_path_user(struct admin_request *request, struct user_info *ret_user)
{
	return user_get(&request->op, request->context->accounts, request->parts[2], ret_user);
}

struct error *admin_read_back(struct op *op, struct error *err)
{
	if (!err)
		return NULL;
	return op_fail(op, ERR_UNCERTAIN, "it was created, but cannot be read back: %s",
		error_chain(&op->arena, err));
}

struct list_part admin_list_part(struct admin_request *request, const struct admin_page *page)
{
	return (struct list_part){.domain = admin_argument(request, "domain"),
		.contains = admin_argument(request, "contains"),
		.domains = request->caller.domains,
		.after = page->after,
		.limit = page->limit};
}

bool admin_page_goes_on(
	struct admin_request *request, struct admin_page *page, struct list_part *part)
{
	page->has_more = part->has_more;
	page->last = part->last;
	*part = admin_list_part(request, page);
	part->after = page->last;
	part->limit -= json_array_size(page->items);
	return page->has_more && part->limit &&
	       clock_monotonic_ns() - request->op.begun_ns < PAGE_NS;
}

void admin_made(struct admin_request *request, const char *collection, struct slice name)
{
	struct buf location = buf_in(&request->op.arena);
	buf_printf(&location, "%s", collection);
	percent_encode(&location, name, URI_UNRESERVED "@");
	request->location = arena_cstr(&request->op.arena, buf_as_slice(&location));
}

/* ---- Permissions ---- */

struct error *admin_may_see(struct admin_request *request, struct slice name)
{
	struct op *op = &request->op;
	struct address address;
	struct slice own = request->caller.domains;
	if (!own.len)
		return NULL;
	/* Give a bare domain a local part, so that address_normalise accepts it. */
	if (slice_find_char(name, '@') == name.len)
		name = slice_printf(&op->arena, "x@" SLICE_FMT, SLICE_ARG(name));
	struct error *err = address_normalise(op, request->context->accounts, name, &address);
	if (!err && domain_set_has(own, address.domain))
		return NULL;
	if (request->caller.tenant.len)
		return op_fail(op, ERR_DENIED, "this token is restricted to the tenant " SLICE_FMT,
			SLICE_ARG(request->caller.tenant));
	return op_fail(op, ERR_DENIED, "this token is restricted to " SLICE_FMT, SLICE_ARG(own));
}

static struct error *fill_in_domain(struct admin_request *request)
{
	struct slice asked = admin_argument(request, "domain");
	if (!request->caller.domains.len)
		return NULL;
	if (asked.len)
		return admin_may_see(request, asked);
	if (request->caller.tenant.len)
		return NULL;
	if (request->argument_count == ADMIN_ARGUMENTS_MAX)
		return op_fail(&request->op, ERR_INVALID, "too many query parameters");
	request->arguments[request->argument_count++] =
		(struct admin_argument){SLICE("domain"), request->caller.domains};
	return NULL;
}

static bool changes_something(const struct admin_request *request)
{
	return strcmp(request->method, "GET") != 0 && strcmp(request->method, "HEAD") != 0;
}

static struct error *check_name(struct admin_request *request, struct slice name)
{
	TRY(admin_may_see(request, name));
	if (changes_something(request))
		return admin_may_change_user(request, name);
	return request->route->is_audited ? admin_may_read_mail_of(request, name) : NULL;
}

/* A restricted caller may name its removed user by the account's id, to read and restore mail. */
static struct error *check_path_name(struct admin_request *request)
{
	const char *path = request->route->path;
	const bool recovers_mail =
		(strstr(path, "{account}/vault") || strstr(path, "{account}/restore-vault")) &&
		strcmp(request->method, "DELETE") != 0;
	struct account_id account;
	bool is_own = false;
	if (recovers_mail && request->caller.domains.len && !request->is_self_service &&
		uuid_parse(request->parts[2], &account.uuid))
		TRY(admin_view_has_removed(request, account, &is_own));
	return is_own ? NULL : check_name(request, request->parts[2]);
}

static struct error *check_scope(struct admin_request *request)
{
	switch (request->route->scope) {
	case ADMIN_PATH_DOMAIN:
		return check_path_name(request);
	case ADMIN_BODY_DOMAIN:
		return check_name(request, admin_text_field(request, "address"));
	case ADMIN_QUERY_DOMAIN:
		return fill_in_domain(request);
	case ADMIN_SCOPE_IS_OWN:
		return NULL;
	case ADMIN_TENANT:
	case ADMIN_SERVER:
		break;
	}
	if (admin_scope_admits(request->route->scope, &request->caller))
		return NULL;
	return op_fail(&request->op, ERR_DENIED, "this token is restricted to one %s",
		request->caller.tenant.len ? "tenant" : "domain");
}

static struct error *check_role(struct admin_request *request, const char *allow)
{
	bool is_known = request->caller.role > ADMIN_OPEN;
	if (!is_known && !(request->route && request->route->role == ADMIN_OPEN)) {
		request->status = MHD_HTTP_UNAUTHORIZED;
		request->challenge = "Bearer realm=\"holdfast\"";
		return op_fail(&request->op, ERR_DENIED,
			request->hold_ms ? "the token is unknown or has expired"
					 : "a token is required");
	}
	if (!request->route) {
		request->allow = allow;
		request->status = allow ? MHD_HTTP_METHOD_NOT_ALLOWED : MHD_HTTP_NOT_FOUND;
		return op_fail(&request->op, ERR_NOT_FOUND,
			allow ? "method not allowed for this path" : "no such path");
	}
	if (request->caller.role >= request->route->role)
		return NULL;
	return op_fail(&request->op, ERR_DENIED, "this token does not permit the request");
}

/* ---- The body ---- */

static struct error *parse_body(struct admin_request *request)
{
	json_error_t fault;
	if (!request->route->body)
		return NULL;
	/* An internal request comes with its body parsed. */
	if (request->body)
		return admin_check_object(&request->op, request->route->body, request->body);
	if (request->is_too_big) {
		request->status = MHD_HTTP_CONTENT_TOO_LARGE;
		return op_fail(&request->op, ERR_INVALID, "the request is too large");
	}
	if (request->upload.len && !http_has_json(request->connection)) {
		request->status = MHD_HTTP_UNSUPPORTED_MEDIA_TYPE;
		return op_fail(
			&request->op, ERR_INVALID, "the Content-Type must be application/json");
	}
	request->body = json_loadb(
		request->upload.ptr, request->upload.len, JSON_REJECT_DUPLICATES, &fault);
	if (!request->body)
		return op_fail(&request->op, ERR_INVALID, "invalid JSON in the body: line %d: %s",
			fault.line, fault.text);
	return admin_check_object(&request->op, request->route->body, request->body);
}

/* Validates the path, the query and the body against the route's row. */
static struct error *check_form(struct admin_request *request)
{
	struct error *err = admin_check_path(request);
	if (!err)
		err = admin_check_query(request);
	if (!err)
		err = parse_body(request);
	if (err && !request->status)
		request->status = MHD_HTTP_BAD_REQUEST;
	return err;
}

#define UNSENT                                                                                 \
	"the change has not reached every data centre, so the old state still applies there; " \
	"`holdfastctl health` reports this until it has"

static struct actor actor_of(const struct admin_request *request)
{
	struct actor actor = {.kind = request->is_self_service ? ACTOR_USER : ACTOR_ADMIN,
		.name = request->caller.name,
		.protocol = request->is_self_service ? SLICE("self-service") : SLICE("admin")};
	if (!request->is_local)
		actor.address = slice_from_cstr(request->peer.text);
	return actor;
}

/* A DELETE under a user or a domain may find nothing to remove, because an earlier attempt has
 * taken effect here, although a failover could still undo that attempt. The response therefore
 * waits for the same confirmation as a write. */
static struct error *confirm_removal(struct admin_request *request, struct error *outcome)
{
	const struct admin_route *route = request->route;
	if (strcmp(route->method, "DELETE") != 0 || route->scope != ADMIN_PATH_DOMAIN ||
		(outcome && outcome->kind != ERR_NOT_FOUND))
		return outcome;
	struct engine *engine = mail_store_engine(request->context->store);
	const enum read_level level = rows_confirming_level(engine);
	struct engine_row row;
	bool found;
	struct error *err = level == READ_NORMAL
				    ? NULL
				    : engine_get(engine, &request->op, &domain_table,
					      request->parts[2], SLICE_NONE, level, &found, &row);
	return err ? op_fail(&request->op, ERR_UNCERTAIN,
			     "the removal is not confirmed; repeat the request: %s",
			     error_chain(&request->op.arena, err))
		   : outcome;
}

static struct error *run_route(struct admin_request *request)
{
	const char *allow = NULL;
	request->route = admin_route_find(request, &allow);
	TRY(check_role(request, allow));
	if (!request->is_self_service && self_service_is_exclusive(request->route))
		return op_fail(
			&request->op, ERR_DENIED, "only the self-service listener serves this");
	TRY(check_form(request));
	TRY(self_service_check_body(request));
	TRY(check_scope(request));
	TRY(admin_check_pop3_profile(request));
	request->op.actor = actor_of(request);

	const uint64_t writes = engine_possible_writes();
	struct error *err = self_service_run(request);
	request->op.may_have_written |= engine_possible_writes() != writes;
	TRY(confirm_removal(request, err));
	if (request->op.has_unsent_change)
		request->warning = UNSENT;
	return NULL;
}

/* ---- Responses ---- */

static void write_json(struct admin_request *request, const char *content_type)
{
	char *text = json_dumps(request->answer, JSON_INDENT(2));
	request->content_type = content_type;
	request->text.len = 0;
	buf_printf(&request->text, "%s\n", text ? text : "{}");
	free(text);
}

/* Writes a problem document (RFC 9457). */
static void write_problem(struct admin_request *request, const char *detail)
{
	json_decref(request->answer);
	request->answer = json_pack("{s:s, s:s, s:i, s:o}", "type", "about:blank", "title",
		MHD_get_reason_phrase_for(request->status), "status", (int)request->status,
		"detail", admin_json_text(slice_from_cstr(detail)));
	json_object_set_new(request->answer, "operation",
		json_string(uuid_text(&request->op.arena, request->op.id)));
	request->location = NULL;
}

void admin_refuse(struct admin_request *request, unsigned status, const char *detail)
{
	request->status = status;
	write_problem(request, detail);
	write_json(request, "application/problem+json");
}

/* Returns the error's text for the client. The error's kind describes only the last request to a
 * store, so op.may_have_written decides whether the text warns of a partial change. */
static const char *explain(struct admin_request *request, const struct error *err)
{
	struct arena *arena = &request->op.arena;
	if (answers[err->kind].shows_message)
		return err->message;

	const char *standard = answers[err->kind].standard;
	if (changes_something(request) &&
		(request->op.may_have_written || err->kind == ERR_UNCERTAIN))
		return arena_printf(
			arena, "%s; the request may be partly done, and can be repeated", standard);
	return answers[err->kind].says_unchanged
		       ? arena_printf(arena, "%s; nothing was changed", standard)
		       : standard;
}

void admin_answer_error(struct admin_request *request, const struct error *err)
{
	if (!request->status)
		request->status = answers[err->kind].status;
	bool shown = answers[err->kind].shows_message;
	if (!shown)
		log_error(&request->op, "admin-failed", FIELD_ERROR(&request->op, err));
	const char *detail = explain(request, err);
	/* A caller that is not restricted to one domain may see the cause. */
	if ((err->kind == ERR_UNAVAILABLE || err->kind == ERR_UNCERTAIN) &&
		request->caller.role > ADMIN_OPEN && !request->caller.domains.len)
		detail = arena_printf(
			&request->op.arena, "%s: %s", detail, error_chain(&request->op.arena, err));
	write_problem(request, detail);
	json_object_set_new(request->answer, "kind", json_string(error_kind_name(err->kind)));
	write_json(request, "application/problem+json");
}

static const char *path_text(struct admin_request *request)
{
	struct buf path = buf_in(&request->op.arena);
	for (size_t i = 0; i < request->part_count; i++) {
		buf_append_char(&path, '/');
		percent_encode(&path, request->parts[i], URI_UNRESERVED "@");
	}
	return arena_cstr(&request->op.arena, buf_as_slice(&path));
}

/* Logs who changed what, and the result. The body is left out, because it may hold a password. */
static void log_change(struct admin_request *request)
{
	/* A created item's name is in the body, so log its Location instead of the path. */
	log_info(&request->op, "admin-change", FIELD_SLICE("by", request->caller.name),
		FIELD_TEXT("peer", request->is_local ? "local" : request->peer.text),
		FIELD_TEXT("method", request->method),
		FIELD_TEXT("path", request->location ? request->location : path_text(request)),
		FIELD_U64("status", request->status));
}

static void log_read(struct admin_request *request)
{
	log_info(&request->op, "admin-read", FIELD_SLICE("by", request->caller.name),
		FIELD_TEXT("peer", request->is_local ? "local" : request->peer.text),
		FIELD_TEXT("path", path_text(request)),
		FIELD_SLICE("mailbox", admin_argument(request, "mailbox")));
}

void admin_answer(struct admin_request *request)
{
	struct error *err = run_route(request);
	if (err)
		admin_answer_error(request, err);
	if (!request->status)
		request->status = request->route->status;
	if (changes_something(request) && request->caller.role > ADMIN_OPEN)
		log_change(request);
	if (!err && request->route->is_audited)
		log_read(request);
	if (!request->content_type && request->status != MHD_HTTP_NO_CONTENT)
		write_json(request, "application/json");
}
