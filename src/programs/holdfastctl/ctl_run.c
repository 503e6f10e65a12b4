#include "programs/holdfastctl/ctl_run.h"

#include <stdlib.h>
#include <unistd.h>

#include "programs/holdfastctl/help.h"

/* The maximum number of a list's rows in memory. */
#define ROWS_MAX 2000

json_int_t ctl_number_of(const json_t *object, const char *name)
{
	return json_integer_value(json_object_get(object, name));
}

void ctl_reply_done(struct ctl_reply *reply)
{
	json_decref(reply->json);
	*reply = (struct ctl_reply){0};
}

int ctl_complain(struct op *op, const struct error *err)
{
	fprintf(stderr, "holdfastctl: %s\n", error_chain(&op->arena, err));
	return ctl_exit_code(err);
}

int ctl_refuse(const struct ctl *ctl, const char *reason)
{
	fprintf(stderr, "holdfastctl: %s\n", reason);
	return help_usage_error(ctl->command->group, ctl->command->verb);
}

bool ctl_is_interactive(const struct ctl *ctl)
{
	return !ctl->wants_json && isatty(STDOUT_FILENO);
}

void ctl_print(struct ctl *ctl, json_t *answer)
{
	const struct ctl_command *command = ctl->command;
	json_t *list = command->list ? json_object_get(answer, command->list) : NULL;
	if (ctl->wants_json && ctl->parts.has_begun)
		ctl_print_json_part(&ctl->parts, command->list, list, answer);
	else if (ctl->wants_json)
		ctl_print_json(answer);
	else if (command->print)
		command->print(answer);
	else if (command->list)
		ctl_print_table_part(&ctl->parts, list, command->columns);
	else if (json_object_size(answer))
		ctl_print_fields(answer);
}

/* ---- One request ---- */

static void append_query(struct ctl *ctl, struct buf *path)
{
	char separator = '?';
	const char *name;
	json_t *value;
	json_object_foreach(ctl->query, name, value)
	{
		buf_printf(path, "%c%s=", separator, name);
		separator = '&';
		if (json_is_integer(value))
			buf_printf(path, "%lld", json_integer_value(value));
		else if (json_is_string(value))
			buf_printf(
				path, "%s", ctl_encode(&ctl->op.arena, json_string_value(value)));
		else
			buf_printf(path, "%s", json_is_true(value) ? "true" : "false");
	}
}

const char *ctl_path(struct ctl *ctl, size_t route, const char *item)
{
	struct arena *arena = &ctl->op.arena;
	struct buf path = buf_in(arena);
	char **next = ctl->arguments;
	for (const char *at = strchr(ctl->command->routes[route], '/') + 1; *at; at++) {
		if (*at == '{') {
			at = strchr(at, '}');
			buf_printf(&path, "%s",
				ctl_encode(arena, item && !strchr(at, '{') ? item : *next++));
		} else {
			buf_append_char(&path, *at);
		}
	}
	if (route == 0)
		append_query(ctl, &path);
	return arena_cstr(arena, buf_as_slice(&path));
}

static const char *method_of(struct ctl *ctl, size_t route)
{
	const char *text = ctl->command->routes[route];
	return arena_cstr(&ctl->op.arena, slice_of(text, strcspn(text, " ")));
}

int ctl_call(struct ctl *ctl, size_t route, const char *item, struct ctl_reply *ret_reply)
{
	return ctl_ask(&ctl->op, ctl->socket_path, method_of(ctl, route),
		ctl_path(ctl, route, item), route ? NULL : ctl->body, ret_reply);
}

int ctl_run_once(struct ctl *ctl)
{
	AUTO_REPLY(reply);
	int code = ctl_call(ctl, 0, NULL, &reply);
	if (!code && ctl->command->starts_task)
		return ctl_await_task(ctl, ctl_announce_task(ctl, reply.json));
	if (!code && reply.json)
		ctl_print(ctl, reply.json);
	return code;
}

/* ---- Pages ---- */

static struct error *visit_from(
	struct ctl *ctl, const char *after, ctl_page_visitor visit, void *context)
{
	const char *path = ctl_path(ctl, 0, NULL);
	return ctl_each_page(&ctl->op, ctl->socket_path, method_of(ctl, 0),
		arena_printf(&ctl->op.arena, "%s%c", path, strchr(path, '?') ? '&' : '?'), after,
		visit, context);
}

int ctl_visit_pages(struct ctl *ctl, ctl_page_visitor visit, void *context)
{
	struct error *err = visit_from(ctl, NULL, visit, context);
	return err ? ctl_complain(&ctl->op, err) : EXIT_SUCCESS;
}

static struct error *print_page(struct op *op, json_t *page, void *context)
{
	struct ctl *ctl = context;
	json_t *list = json_object_get(page, ctl->command->list);
	if (json_array_size(list) && ctl->wants_json)
		ctl_print_json_part(&ctl->parts, ctl->command->list, list, NULL);
	else if (json_array_size(list))
		ctl_print_table_part(&ctl->parts, list, ctl->command->columns);
	json_array_clear(list);
	return NULL;
}

int ctl_print_pages(struct ctl *ctl, const char *if_empty)
{
	json_auto_t *no_fields = json_object();
	int code = ctl_visit_pages(ctl, print_page, ctl);
	if (!code && ctl->wants_json)
		ctl_print_json_part(&ctl->parts, ctl->command->list, NULL, no_fields);
	else if (!code && !ctl->parts.has_begun)
		puts(if_empty);
	return code;
}

int ctl_add_up(struct ctl *ctl, const char *item, json_t *totals)
{
	json_t *fields = ctl->body ? ctl->body : ctl->query, *value;
	const char *name;
	json_object_del(fields, "after");
	for (;;) {
		AUTO_REPLY(reply);
		int code = ctl_call(ctl, 0, item, &reply);
		json_object_foreach(reply.json, name, value)
		{
			if (json_is_integer(value))
				json_object_set_new(totals, name,
					json_integer(ctl_number_of(totals, name) +
						     json_integer_value(value)));
			else
				json_array_extend(json_object_get(totals, name), value);
		}
		json_t *next = json_object_get(reply.json, "next");
		if (code || !json_is_string(next))
			return code;
		json_object_set(fields, "after", next);
	}
}

struct reading {
	struct ctl *ctl;
	struct ctl_reply *reply; /* the merged pages, less the rows already printed */
	const char *problem;
};

static void judge_page(struct reading *reading, const json_t *page)
{
	const struct ctl_command *command = reading->ctl->command;
	if (command->find_problem && !reading->problem)
		reading->problem = command->find_problem(page);
}

static struct error *merge_page(struct op *op, json_t *page, void *context)
{
	struct reading *reading = context;
	const char *name = reading->ctl->command->list;
	json_t *list = name ? json_object_get(reading->reply->json, name) : NULL;
	judge_page(reading, page);
	/* The page's items are appended to the list. All other fields are taken from the latest
	 * page. */
	if (list) {
		json_array_extend(list, json_object_get(page, name));
		json_object_set(page, name, list);
	}
	json_decref(reading->reply->json);
	reading->reply->json = json_incref(page);
	return json_array_size(list) < ROWS_MAX ? NULL : print_page(op, page, reading->ctl);
}

int ctl_run_request(struct ctl *ctl)
{
	AUTO_REPLY(reply);
	struct error *err = ctl_request(&ctl->op, ctl->socket_path, method_of(ctl, 0),
		ctl_path(ctl, 0, NULL), ctl->body, &reply);
	const char *next = json_string_value(json_object_get(reply.json, "next"));
	struct reading reading = {ctl, &reply};
	judge_page(&reading, reply.json);
	if (!err && next)
		err = visit_from(ctl, next, merge_page, &reading);
	if (err)
		return ctl_complain(&ctl->op, err);
	if (!ctl->command->list)
		json_object_del(reply.json, "next");
	const char *fault = ctl_fault(&reply);
	if (!fault && ctl->command->starts_task)
		return ctl_await_task(ctl, ctl_announce_task(ctl, reply.json));
	if (fault && !ctl->wants_json)
		fprintf(stderr, "holdfastctl: %s\n", fault);
	else if (reply.json)
		ctl_print(ctl, reply.json);
	else
		printf(SLICE_FMT, SLICE_ARG(reply.text));
	if (!fault && reading.problem)
		fprintf(stderr, "holdfastctl: %s\n", reading.problem);
	bool is_ailing = strcmp(json_member_text(reply.json, "status"), "ailing") == 0;
	return reply.status < 300 && !is_ailing && !reading.problem ? EXIT_SUCCESS : EXIT_FAILURE;
}
