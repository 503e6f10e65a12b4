/* Makes internal /v1 requests as the caller of a James request. */

#include "admin/james/call.h"

static void add_argument(struct admin_request *inner, const char *name, struct slice value)
{
	if (value.ptr)
		inner->arguments[inner->argument_count++] =
			(struct admin_argument){slice_from_cstr(name), value};
}

static void set_target(struct admin_request *inner, const struct james_v1 *v1)
{
	struct slice rest = slice_from_cstr(v1->path), part;
	const struct slice *name = v1->names;
	inner->parts[inner->part_count++] = SLICE("v1");
	while (slice_split(&rest, '/', &part))
		inner->parts[inner->part_count++] = slice_equal(part, SLICE("*")) ? *name++ : part;
	for (size_t i = 0; i < JAMES_QUERY_MAX; i++)
		add_argument(inner, v1->query[i].name, v1->query[i].value);
}

/* The caller owns *ret_reply, also after an error. */
static struct error *send_request(
	struct james_call *call, const struct james_v1 *v1, struct slice after, json_t **ret_reply)
{
	struct admin_request *outer = call->request;
	/* The inner request gets a content type, which keeps admin_answer() from serialising its
	 * JSON reply. */
	struct admin_request inner = {.context = outer->context,
		.tokens = outer->tokens,
		.history = outer->history,
		.work = outer->work,
		.is_local = outer->is_local,
		.peer = outer->peer,
		.connection = outer->connection,
		.caller = outer->caller,
		.method = v1->method,
		.body = v1->body,
		.content_type = "application/json"};
	struct error *err = NULL;
	*ret_reply = NULL;
	if (http_work_is_ending(outer->work))
		return james_fail(call, 503, "the server is stopping");
	op_init(&inner.op, "admin");
	inner.text = buf_in(&inner.op.arena);
	set_target(&inner, v1);
	add_argument(&inner, "after", after);
	inner.op.may_have_written = outer->op.may_have_written;
	admin_answer(&inner);
	outer->op.may_have_written = inner.op.may_have_written;
	if (inner.status >= 400) {
		err = james_fail(call, inner.status, SLICE_FMT,
			SLICE_ARG(james_text(inner.answer, "detail")));
	} else if (inner.text.len) {
		buf_append(&outer->text, buf_as_slice(&inner.text));
		outer->content_type = inner.route->content_type;
	}
	call->has_changed = call->has_changed || (!err && strcmp(v1->method, "GET") != 0);
	*ret_reply = inner.answer;
	op_done(&inner.op);
	return err;
}

struct error *james_v1(struct james_call *call, const struct james_v1 *v1, json_t **ret_reply)
{
	json_t *reply;
	struct error *err = send_request(call, v1, SLICE_NONE, &reply);
	if (ret_reply)
		*ret_reply = err ? NULL : james_keep(call, json_incref(reply));
	json_decref(reply);
	return err;
}

struct error *james_allow(struct james_call *call, unsigned status, struct error *err)
{
	if (!err || call->failure != status)
		return err;
	call->failure = 0;
	return NULL;
}

struct error *james_restate(struct james_call *call, unsigned from, unsigned to, struct error *err)
{
	if (err && call->failure == from)
		call->failure = to;
	return err;
}

static void add_numbers(json_t *sums, json_t *reply)
{
	const char *name;
	json_t *value;
	json_object_foreach(reply, name, value)
	{
		if (json_is_integer(value))
			json_object_set_new(sums, name,
				json_integer(json_integer_value(value) +
					     (json_int_t)james_integer(sums, name)));
	}
}

struct error *james_repeat(struct james_call *call, const struct james_v1 *v1, json_t **ret_sums)
{
	*ret_sums = james_keep(call, json_object());
	for (;;) {
		json_t *reply;
		TRY(james_v1(call, v1, &reply));
		add_numbers(*ret_sums, reply);
		if (!james_text(reply, "next").len)
			return NULL;
		json_object_set(v1->body, "after", json_object_get(reply, "next"));
	}
}

bool james_next(struct james_call *call, struct james_list *list)
{
	if (!list->holder)
		list->holder = james_keep(call, json_array());
	while (!list->err) {
		json_t *page = json_array_get(list->holder, 0), *next_page;
		list->item = json_array_get(json_object_get(page, list->key), list->at++);
		if (list->item)
			return true;
		if (page && !james_text(page, "next").len)
			return false;
		list->err = send_request(call, list->v1, james_text(page, "next"), &next_page);
		list->at = 0;
		json_array_clear(list->holder);
		json_array_append_new(list->holder, next_page);
	}
	return false;
}

struct error *james_answer_fields(
	struct james_call *call, struct james_list list, const char *field, const char *as)
{
	call->answer = json_array();
	while (james_next(call, &list)) {
		json_t *value = json_object_get(list.item, field);
		json_array_append_new(
			call->answer, as ? json_pack("{s:O}", as, value) : json_incref(value));
	}
	return list.err;
}

struct error *james_find_user(struct james_call *call, struct slice address)
{
	return james_v1(call, V1("GET", "users/*", {address}), NULL);
}
