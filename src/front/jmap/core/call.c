/* Reads a call's arguments, and turns its errors into JMAP's. */

#include "base/log.h"
#include "front/jmap/core/request_private.h"

#define DESCRIPTION_MAX 500

void jmap_call_begin(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, struct account_id account, struct jmap_call *ret_call)
{
	struct jmap_request *request = HEAP_NEW(struct jmap_request);
	*request = (struct jmap_request){.kept = json_array()};
	*ret_call = (struct jmap_call){
		.op = op, .service = service, .user = user, .request = request, .account = account};
	request->created_ids = jmap_keep(ret_call, json_object());
	request->responses = jmap_keep(ret_call, json_array());
	request->next_calls = jmap_keep(ret_call, json_array());
	ret_call->arguments = jmap_keep(ret_call, json_object());
	ret_call->result = jmap_keep(ret_call, json_object());
}

void jmap_call_end(struct jmap_call *call)
{
	json_decref(call->request->kept);
	free(call->request);
}

json_t *jmap_keep(struct jmap_call *call, json_t *value)
{
	jmap_add(call->request->kept, value);
	return value;
}

int64_t *jmap_rendered_bytes(struct jmap_call *call)
{
	return &call->request->rendered_bytes;
}

bool jmap_is_using(const struct jmap_call *call, const char *uri)
{
	for (size_t i = 0; i < json_array_size(call->request->using); i++)
		if (strcmp(json_string_value(json_array_get(call->request->using, i)), uri) == 0)
			return true;
	return false;
}

/* ---- Errors ---- */

static json_t *error_json(const char *type, const char *description)
{
	return json_pack("{ss so}", "type", type, "description",
		jmap_text(slice_range(slice_from_cstr(description), 0, DESCRIPTION_MAX)));
}

static struct error *fail(struct jmap_call *call, const char *type, const char *description)
{
	struct error *err = op_fail(call->op, ERR_INVALID, "%s", description);
	call->failure = err;
	call->failure_json = jmap_keep(call, error_json(type, description));
	return err;
}

struct error *jmap_error(struct jmap_call *call, const char *type, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	const char *description = arena_vprintf(&call->op->arena, format, arguments);
	va_end(arguments);
	return fail(call, type, description);
}

struct error *jmap_property_error(
	struct jmap_call *call, const char *property, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	const char *description = arena_vprintf(&call->op->arena, format, arguments);
	va_end(arguments);
	struct error *err = fail(call, "invalidProperties", description);
	jmap_put(call->failure_json, "properties",
		json_pack("[o]", jmap_text(slice_from_cstr(property))));
	return err;
}

bool jmap_is_refusal(const struct error *err)
{
	return err->kind == ERR_INVALID || err->kind == ERR_DENIED || err->kind == ERR_NOT_FOUND ||
	       err->kind == ERR_EXISTS || err->kind == ERR_LIMIT;
}

static json_t *own_error(const struct jmap_call *call, const struct error *err)
{
	for (; err; err = err->cause)
		if (err == call->failure)
			return json_incref(call->failure_json);
	return NULL;
}

static json_t *server_error(struct jmap_call *call, const struct error *err)
{
	struct op *op = call->op;
	bool is_fault = err->kind == ERR_CORRUPT || err->kind == ERR_INTERNAL;
	const char *type = "serverUnavailable", *text = "Temporary failure, try again later";
	if (is_fault) {
		type = "serverFail";
		text = "Internal error";
	} else if (err->kind == ERR_UNCERTAIN) {
		type = "serverPartialFail";
		text = "The change may or may not have been made";
	}
	LOG_AT_(is_fault ? LOG_LEVEL_ERROR : LOG_LEVEL_WARNING, op, "jmap-call-failed",
		FIELD_SLICE("user", call->user->address), FIELD_ERROR(op, err));
	return error_json(
		type, arena_printf(&op->arena, "%s (%s)", text, uuid_text(&op->arena, op->id)));
}

json_t *jmap_method_error(struct jmap_call *call, const struct error *err)
{
	json_t *own = own_error(call, err);
	if (own || !jmap_is_refusal(err))
		return own ? own : server_error(call, err);
	return error_json(err->kind == ERR_DENIED      ? "forbidden"
			  : err->kind == ERR_LIMIT     ? "requestTooLarge"
			  : err->kind == ERR_NOT_FOUND ? "accountNotFound"
						       : "invalidArguments",
		err->message);
}

json_t *jmap_set_error(struct jmap_call *call, const struct error *err)
{
	json_t *own = own_error(call, err);
	if (own || !jmap_is_refusal(err))
		return own ? own : server_error(call, err);
	return error_json(err->kind == ERR_DENIED      ? "forbidden"
			  : err->kind == ERR_LIMIT     ? "overQuota"
			  : err->kind == ERR_NOT_FOUND ? "notFound"
						       : "invalidProperties",
		err->message);
}

/* ---- Arguments ---- */

static struct error *expect(
	struct jmap_call *call, const char *name, bool is_right, const char *kind)
{
	return is_right ? NULL : jmap_fail(call, "invalidArguments", "%s must be %s", name, kind);
}

struct error *jmap_argument_bool(struct jmap_call *call, const char *name, bool *value)
{
	const json_t *given = jmap_member(call->arguments, name);
	TRY(expect(call, name, !given || json_is_boolean(given), "true or false"));
	*value = given ? json_is_true(given) : *value;
	return NULL;
}

struct error *jmap_argument_int(struct jmap_call *call, const char *name, int64_t *value)
{
	const json_t *given = jmap_member(call->arguments, name);
	int64_t number = json_integer_value(given);
	bool is_int = json_is_integer(given) && number >= -JMAP_INT_MAX && number <= JMAP_INT_MAX;
	TRY(expect(call, name, !given || is_int, "an integer"));
	*value = given ? number : *value;
	return NULL;
}

struct error *jmap_argument_unsigned(struct jmap_call *call, const char *name, uint64_t *value)
{
	const json_t *given = jmap_member(call->arguments, name);
	TRY(expect(call, name, !given || jmap_is_unsigned(given), "a non-negative integer"));
	*value = given ? (uint64_t)json_integer_value(given) : *value;
	return NULL;
}

struct error *jmap_argument_string(struct jmap_call *call, const char *name, const char **value)
{
	const json_t *given = jmap_member(call->arguments, name);
	TRY(expect(call, name, !given || json_is_string(given), "a string"));
	*value = given ? json_string_value(given) : *value;
	return NULL;
}

struct error *jmap_argument_object(struct jmap_call *call, const char *name, json_t **value)
{
	json_t *given = jmap_member(call->arguments, name);
	TRY(expect(call, name, !given || json_is_object(given), "an object"));
	*value = given ? given : *value;
	return NULL;
}

struct error *jmap_argument_strings(struct jmap_call *call, const char *name, json_t **value)
{
	json_t *given = jmap_member(call->arguments, name);
	bool is_right = !given || json_is_array(given);
	for (size_t i = 0; i < json_array_size(given); i++)
		is_right &= json_is_string(json_array_get(given, i));
	TRY(expect(call, name, is_right, "an array of strings"));
	*value = given ? given : *value;
	return NULL;
}

struct error *jmap_argument_account(struct jmap_call *call, const char *name,
	const char *error_type, struct account_id *ret_account)
{
	const char *id = json_string_value(json_object_get(call->arguments, name));
	TRY(expect(call, name, id != NULL, "a string"));
	if (jmap_id_parse(id, JMAP_ACCOUNT, &ret_account->uuid)) {
		struct error *err = jmap_has_account(call->op, call->user, *ret_account);
		if (!err || err->kind != ERR_NOT_FOUND)
			return err;
	}
	return jmap_fail(call, error_type, "%s names no account", name);
}

/* ---- Creation ids ---- */

const char *jmap_resolve_id(const struct jmap_call *call, const char *id)
{
	const json_t *created =
		id && id[0] == '#' ? json_object_get(call->request->created_ids, id + 1) : NULL;
	return created ? arena_cstr(&call->op->arena, json_slice(created)) : id;
}

void jmap_remember_id(struct jmap_call *call, const char *creation_id, const char *id)
{
	jmap_put(call->request->created_ids, creation_id, json_string(id));
}

void jmap_call_next(struct jmap_call *call, const char *name, json_t *arguments)
{
	jmap_add(call->request->next_calls, json_pack("[so]", name, arguments));
}
