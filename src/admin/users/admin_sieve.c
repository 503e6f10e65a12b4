/* Shows and changes a user's Sieve scripts and out-of-office reply. */

#include "admin/users/admin_sieve.h"

#include "users/scripts/out_of_office.h"
#include "users/scripts/script_edits.h"
#include "format/text/charset.h"
#include "jobs/task/sieve_kind.h"
#include "jobs/task/task.h"

#define SCRIPT(request) ((request)->parts[4])

static const struct admin_field summary_fields[] = {
	{"name", ADMIN_TEXT, "The script's name"},
	{"active", ADMIN_BOOL, "Whether it runs for incoming mail"},
	{"size", ADMIN_NUMBER, "Its size in bytes"},
	{0},
};
static const struct admin_field list_fields[] = {
	{"scripts", ADMIN_LIST, "In the order of their creation", .fields = summary_fields}, {0}};
static const struct admin_field script_fields[] = {
	{"name", ADMIN_TEXT, "The script's name"},
	{"active", ADMIN_BOOL, "Whether it runs for incoming mail"},
	{"size", ADMIN_NUMBER, "Its size in bytes"},
	{"source", ADMIN_TEXT, "The script"},
	{0},
};
static const struct admin_field put_fields[] = {
	{"source", ADMIN_TEXT, "The script", 0, 0, MIB(1)},
	{"activate", ADMIN_BOOL, "Also make it the active script", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field active_fields[] = {
	{"active", ADMIN_TEXT, "The script to activate; empty for none", 0, 0, SCRIPT_NAME_MAX},
	{0}};
static const struct admin_field apply_fields[] = {
	{"folder", ADMIN_TEXT, "The folder whose mail is filtered", 0, 1, MAILBOX_PATH_MAX},
	{"discard", ADMIN_BOOL, "Expunge the messages that the script discards", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field task_fields[] = {{"id", ADMIN_UUID, "The id of the task"}, {0}};
static const struct admin_field vacation_fields[] = {
	{"enabled", ADMIN_BOOL, "Whether replies are sent"},
	{"from_us", ADMIN_TIME, "The start; 0 for none", ADMIN_OPTIONAL},
	{"to_us", ADMIN_TIME, "The end; 0 for none", ADMIN_OPTIONAL},
	{"subject", ADMIN_TEXT, "The subject; empty derives it from the message's", ADMIN_OPTIONAL,
		0, OUT_OF_OFFICE_SUBJECT_MAX},
	{"text", ADMIN_TEXT, "The reply as plain text", ADMIN_OPTIONAL, 0, OUT_OF_OFFICE_BODY_MAX},
	{"html", ADMIN_TEXT, "The reply as HTML", ADMIN_OPTIONAL, 0, OUT_OF_OFFICE_BODY_MAX},
	{0},
};

static bool is_set(const struct admin_request *request, const char *field)
{
	return json_is_true(json_object_get(request->body, field));
}

static struct error *read_set(
	struct admin_request *request, struct user_info *ret_user, struct script_set *ret_set)
{
	TRY(admin_path_user(request, ret_user));
	return scripts_read(&request->op, request->context->store, ret_user->account, ret_set);
}

static struct error *find_script(struct admin_request *request, struct user_info *ret_user,
	const struct user_script **ret_script)
{
	struct script_set set;
	struct slice name;
	TRY(script_name_normalise(&request->op, SCRIPT(request), &name));
	TRY(read_set(request, ret_user, &set));
	*ret_script = script_set_find(&set, name);
	return *ret_script ? NULL
			   : op_fail(&request->op, ERR_NOT_FOUND,
				     "there is no script \"" SLICE_FMT "\"", SLICE_ARG(name));
}

static struct error *edit(struct admin_request *request, struct script_edit change)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	return scripts_edit(&request->op, request->context->store, user.account, &change);
}

static json_t *summary_json(const struct user_script *script)
{
	return json_pack("{s:o, s:b, s:I}", "name", admin_json_text(script->name), "active",
		script->is_active, "size", (json_int_t)script->source.len);
}

static struct error *list_scripts(struct admin_request *request)
{
	struct user_info user;
	struct script_set set;
	TRY(read_set(request, &user, &set));
	json_t *list = json_array();
	for (size_t i = 0; i < set.count; i++)
		json_array_append_new(list, summary_json(&set.scripts[i]));
	request->answer = json_pack("{s:o}", "scripts", list);
	return NULL;
}

static struct error *set_active(struct admin_request *request)
{
	return edit(request, (struct script_edit){.kind = SCRIPT_ACTIVATE,
				     .name = admin_text_field(request, "active")});
}

static struct error *remove_all(struct admin_request *request)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	return scripts_remove_all(&request->op, request->context->store, user.account);
}

static struct error *get_script(struct admin_request *request)
{
	struct user_info user;
	const struct user_script *script;
	TRY(find_script(request, &user, &script));
	request->answer = summary_json(script);
	json_object_set_new(request->answer, "source", admin_json_text(script->source));
	return NULL;
}

static struct error *put_script(struct admin_request *request)
{
	return edit(request, (struct script_edit){.kind = SCRIPT_PUT,
				     .name = SCRIPT(request),
				     .source = admin_text_field(request, "source"),
				     .activates = is_set(request, "activate")});
}

static struct error *remove_script(struct admin_request *request)
{
	return edit(request, (struct script_edit){.kind = SCRIPT_DELETE, .name = SCRIPT(request)});
}

static struct error *apply_script(struct admin_request *request)
{
	struct op *op = &request->op;
	struct mail_store *store = request->context->store;
	const struct user_script *script;
	struct mailbox_status folder;
	struct user_info user;
	struct slice path;
	TRY(find_script(request, &user, &script));
	if (!utf8_to_nfc(&op->arena, admin_text_field(request, "folder"), &path))
		return op_fail(op, ERR_INVALID, "\"folder\" must be UTF-8");
	TRY(mailbox_find(op, store, user.account, path, &folder));
	const struct task_request task = {.kind = SLICE("sieve"),
		.subject = task_subject_print(&op->arena,
			&(struct task_subject){.address = user.address, .path = folder.path}),
		.input = task_sieve_input(
			&op->arena, user.account, script->name, is_set(request, "discard"))};
	return admin_submit_task(request, &task);
}

static struct error *get_vacation(struct admin_request *request)
{
	struct user_info user;
	struct script_set set;
	TRY(read_set(request, &user, &set));
	const struct out_of_office *away = &set.out_of_office;
	request->answer = json_pack("{s:b, s:I, s:I, s:o, s:o, s:o}", "enabled", away->is_enabled,
		"from_us", (json_int_t)away->from_us, "to_us", (json_int_t)away->to_us, "subject",
		admin_json_text(away->subject), "text", admin_json_text(away->text), "html",
		admin_json_text(away->html));
	return NULL;
}

static struct error *set_vacation(struct admin_request *request)
{
	return edit(request, (struct script_edit){.kind = SCRIPT_SET_OUT_OF_OFFICE,
				     .out_of_office = {.is_enabled = is_set(request, "enabled"),
					     .from_us = admin_number_field(request, "from_us"),
					     .to_us = admin_number_field(request, "to_us"),
					     .subject = admin_text_field(request, "subject"),
					     .text = admin_text_field(request, "text"),
					     .html = admin_text_field(request, "html")}});
}

static struct error *remove_vacation(struct admin_request *request)
{
	return edit(request, (struct script_edit){.kind = SCRIPT_SET_OUT_OF_OFFICE});
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/sieve", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_scripts, "Lists a user's Sieve scripts", NULL, NULL, list_fields},
	{"PUT", "v1/users/{address}/sieve", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, set_active, "Chooses the active script", NULL, active_fields},
	{"DELETE", "v1/users/{address}/sieve", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, remove_all, "Deletes all scripts and the out-of-office reply, even if they are damaged"},
	{"GET", "v1/users/{address}/sieve/{script}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, get_script, "Shows a script", NULL, NULL, script_fields},
	{"PUT", "v1/users/{address}/sieve/{script}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, put_script, "Checks and stores a script", NULL, put_fields},
	{"DELETE", "v1/users/{address}/sieve/{script}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, remove_script, "Deletes a script that is not active"},
	{"POST", "v1/users/{address}/sieve/{script}/apply", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, apply_script, "Starts a task that applies a script to the mail in a folder", NULL, apply_fields, task_fields},
	{"GET", "v1/users/{address}/vacation", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_vacation, "Shows a user's out-of-office reply", NULL, NULL, vacation_fields},
	{"PUT", "v1/users/{address}/vacation", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, set_vacation, "Replaces the out-of-office reply", NULL, vacation_fields},
	{"DELETE", "v1/users/{address}/vacation", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, remove_vacation, "Deletes the out-of-office reply"},
};
/* clang-format on */
const struct admin_routes admin_sieve_routes = ADMIN_ROUTES(routes);
