/* The routes that preview an undo, start it and follow it. */

#include "admin/admin_private.h"
#include "mail/store/follow.h"
#include "jobs/task/task.h"
#include "jobs/task/undo_kind.h"

static const struct admin_field undo_fields[] = {
	{"grant_code", ADMIN_TEXT, "That of the preview; without it, nobody is given access again",
		ADMIN_OPTIONAL, 1, 64},
	{"since_us", ADMIN_TIME, "Take back the changes from this time on"},
	{"until_us", ADMIN_TIME, "Up to and including this time; default: now", ADMIN_OPTIONAL, 1},
	{"by", ADMIN_TEXT, "Only the changes of this actor, named as for the journal",
		ADMIN_OPTIONAL, 1, 320},
	{"mailbox", ADMIN_TEXT, "Only the changes in this folder and below it", ADMIN_OPTIONAL, 1,
		1000},
	{0},
};
/* A preview takes the fields of an undo, except the first, which is the confirmation code. */
#define PREVIEW_QUERY (undo_fields + 1)

static const struct admin_field line_fields[] = {
	{"kind", ADMIN_TEXT,
		"A change that it makes, access that it gives again, something that a later change "
		"keeps, or something that cannot be taken back",
		.choices = undo_line_names},
	{"text", ADMIN_TEXT, "In words"},
	{0},
};
static const struct admin_field preview_fields[] = {
	{"until_us", ADMIN_TIME, "The last change that the preview covers"},
	{"counts", ADMIN_COUNTS, "As those of the task"},
	{"lines", ADMIN_LIST, "Every grant, and up to 100 lines of each other kind",
		.fields = line_fields},
	{"grant_code", ADMIN_TEXT, "Stands for the grants; null if there are none", ADMIN_NULLABLE},
	{0},
};

static struct error *complete_request(
	struct admin_request *request, struct undo_request *undo, struct user_info *ret_user)
{
	struct account_status facts;
	TRY(admin_path_user(request, ret_user));
	TRY(account_status_get(&request->op, request->context->store, ret_user->account, &facts));
	if (!undo->until_us || undo->until_us > facts.modseq)
		undo->until_us = facts.modseq;
	undo->folder = admin_folder_path(request, undo->folder);
	if (request->is_self_service)
		undo->viewer = request->caller.name;
	return NULL;
}

static struct error *preview(struct admin_request *request)
{
	struct undo_request undo = {.since_us = admin_number_argument(request, "since_us"),
		.until_us = admin_number_argument(request, "until_us"),
		.by = admin_argument(request, "by"),
		.folder = admin_argument(request, "mailbox")};
	uint64_t counts[UNDO_COUNT_END] = {0};
	struct undo_report report = {.arena = &request->op.arena, .counts = counts};
	struct user_info user;
	TRY(complete_request(request, &undo, &user));
	TRY(account_undo_preview(
		&request->op, request->context->store, user.account, &undo, &report));
	json_t *named = json_object(), *lines = json_array();
	for (size_t i = 0; i < UNDO_COUNT_END; i++)
		json_object_set_new(
			named, undo_count_names[i], json_integer((json_int_t)counts[i]));
	for (size_t i = 0; i < report.line_count; i++)
		json_array_append_new(lines,
			json_pack("{s:s, s:o}", "kind", undo_line_names[report.lines[i].kind],
				"text", admin_json_text(slice_from_cstr(report.lines[i].text))));
	request->answer = json_pack("{s:I, s:o, s:o, s:s?}", "until_us", (json_int_t)undo.until_us,
		"counts", named, "lines", lines, "grant_code", report.grant_code);
	return NULL;
}

static bool is_undo_of(const struct task *task, struct slice address)
{
	return slice_equal(task->kind, SLICE("undo")) && slice_equal(task->subject, address);
}

/* An account has one undo at a time, because users start these tasks too, and must not be able to
 * fill the task list. */
static struct error *refuse_second(struct admin_request *request, struct slice address)
{
	struct task_entry *tasks;
	size_t count;
	TRY(task_list(&request->op, mail_store_engine(request->context->store), &tasks, &count));
	for (size_t i = 0; i < count; i++)
		if (is_undo_of(&tasks[i].task, address) && !task_has_ended(&tasks[i].task))
			return op_fail(&request->op, ERR_EXISTS,
				"an undo of this account has not ended yet");
	return NULL;
}

static struct error *start(struct admin_request *request)
{
	struct undo_request undo = {.since_us = admin_number_field(request, "since_us"),
		.until_us = admin_number_field(request, "until_us"),
		.by = admin_text_field(request, "by"),
		.folder = admin_text_field(request, "mailbox"),
		.grant_code = admin_text_field(request, "grant_code")};
	struct user_info user;
	TRY(complete_request(request, &undo, &user));
	TRY(refuse_second(request, user.address));
	return admin_submit_task(
		request, &(struct task_request){.kind = SLICE("undo"),
				 .subject = user.address,
				 .input = task_undo_input(&request->op.arena, user.account, &undo,
					 request->caller.name)});
}

/* An administrator's undo names other people's addresses, so a user is shown only its counts. */
static struct error *follow(struct admin_request *request)
{
	struct task_entry entry;
	struct user_info user;
	struct uuid id = {0};
	uuid_parse(request->parts[4], &id);
	TRY(admin_path_user(request, &user));
	TRY(task_get(&request->op, mail_store_engine(request->context->store), id, &entry));
	if (!is_undo_of(&entry.task, user.address))
		return op_fail(&request->op, ERR_NOT_FOUND, "task %s not found",
			uuid_text(&request->op.arena, id));
	if (request->is_self_service) {
		entry.task.findings = entry.task.node = SLICE_NONE;
		entry.task.findings_left_out = 0;
	}
	admin_answer_task(request, &entry);
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/undo", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, preview, "Shows what an undo would do", PREVIEW_QUERY, NULL, preview_fields, .is_audited = true},
	{"POST", "v1/users/{address}/undo", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, start, "Starts a task that takes back deletions, moves, flag changes and changes of folders", NULL, undo_fields, admin_task_id_fields},
	{"GET", "v1/users/{address}/undo/{task}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, follow, "Shows the progress of an undo", NULL, NULL, admin_task_fields},
};
/* clang-format on */
const struct admin_routes admin_undo_routes = ADMIN_ROUTES(routes);
