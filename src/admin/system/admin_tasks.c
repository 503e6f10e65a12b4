/* Routes for tasks: background work that outlives the request that submitted it. */

#include "admin/admin_private.h"
#include "mail/store/store.h"
#include "jobs/task/runner.h"
#include "jobs/task/task.h"
#include "storage/commit/gone_back.h"
#include "users/directory/tenants/tenants.h"
#include "admin/admin_view.h"

static const char *const states[] = {"queued", "running", "done", "failed", "cancelled", NULL};

const struct admin_field admin_task_fields[] = {
	{"id", ADMIN_UUID, "The task"},
	{"kind", ADMIN_TEXT, "What the task does"},
	{"subject", ADMIN_TEXT, "The subject; empty means all accounts"},
	{"source", ADMIN_TEXT, "The remote source; empty for local tasks"},
	{"state", ADMIN_TEXT, "The state", .choices = states},
	{"cancelling", ADMIN_BOOL, "Whether cancellation was requested"},
	{"rate", ADMIN_NUMBER, "Maximum rows per second; 0 uses tasks.rate"},
	{"runs", ADMIN_NUMBER, "Number of times it was started or resumed"},
	{"node", ADMIN_TEXT, "The node that runs it"},
	{"created_us", ADMIN_TIME, "When it was submitted", ADMIN_OPTIONAL},
	{"started_us", ADMIN_TIME, "When it first started", ADMIN_OPTIONAL},
	{"ended_us", ADMIN_TIME, "When it ended", ADMIN_OPTIONAL},
	{"lease_until_us", ADMIN_TIME, "When its lease expires", ADMIN_OPTIONAL},
	{"counts", ADMIN_COUNTS, "The task's counters"},
	{"findings", ADMIN_TEXTS, "The task's findings"},
	{"findings_left_out", ADMIN_NUMBER,
		"Number of further findings, which appear only in the log"},
	{"error", ADMIN_TEXT, "Why it failed or is being retried"},
	{0},
};
static const struct admin_field tasks_fields[] = {
	{"tasks", ADMIN_LIST, "Oldest first", .fields = admin_task_fields}, {0}};
static const struct admin_field kind_fields[] = {
	{"kind", ADMIN_TEXT, "The name"},
	{"account", ADMIN_BOOL, "Whether it can run for a single account"},
	{"help", ADMIN_TEXT, "What the task does"},
	{"needs_input", ADMIN_BOOL, "Whether only a route of its own can start it"},
	{0},
};
static const struct admin_field kinds_fields[] = {
	{"kinds", ADMIN_LIST, "The kinds of task", .fields = kind_fields}, {0}};
static const struct admin_field new_task_fields[] = {
	{"kind", ADMIN_TEXT, "The kind of task", 0, 1, 40},
	{"subject", ADMIN_TEXT,
		"ADDRESS, or for index tasks also ADDRESS/MAILBOX or ADDRESS/MAILBOX;UID=N; "
		"default: all accounts",
		ADMIN_OPTIONAL, 1, 1400},
	{"rate", ADMIN_NUMBER, "Maximum rows per second; 0 uses tasks.rate", ADMIN_OPTIONAL, 0,
		UINT32_MAX},
	{0},
};
const struct admin_field admin_task_id_fields[] = {{"id", ADMIN_UUID, "The task"}, {0}};

static struct engine *engine_of(struct admin_request *request)
{
	return mail_store_engine(request->context->store);
}

json_t *admin_task_counts_json(const struct task *task)
{
	uint64_t counts[TASK_COUNTS_MAX];
	const struct task_kind *kind = task_kind_find(task->kind);
	json_t *object = json_object();
	task_counts(task, counts);
	for (size_t i = 0; kind && kind->counts[i]; i++)
		json_object_set_new(object, kind->counts[i], json_integer((json_int_t)counts[i]));
	return object;
}

static json_t *findings_json(struct slice findings)
{
	json_t *list = json_array();
	struct slice line;
	while (slice_split(&findings, '\n', &line))
		if (line.len)
			json_array_append_new(list, admin_json_text(line));
	return list;
}

/* Omits a time that is not set. */
static void set_time(json_t *object, const char *name, uint64_t us)
{
	if (us)
		json_object_set_new(object, name, json_integer((json_int_t)us));
}

static json_t *task_json(struct op *op, const struct task_entry *entry)
{
	const struct task *task = &entry->task;
	json_t *object = json_pack("{s:s, s:o, s:o, s:s, s:b, s:I, s:I, s:o}", "id",
		uuid_text(&op->arena, entry->id), "kind", admin_json_text(task->kind), "subject",
		admin_json_text(task->subject), "state",
		task_state_name((enum task_state)task->state), "cancelling", task->is_cancelling,
		"rate", (json_int_t)task->rate, "runs", (json_int_t)task->runs, "node",
		admin_json_text(task->node));
	set_time(object, "created_us", task->created_us);
	set_time(object, "started_us", task->started_us);
	set_time(object, "ended_us", task->ended_us);
	if (task->state == TASK_RUNNING)
		set_time(object, "lease_until_us", task->lease_until_us);
	json_object_set_new(object, "source", admin_json_text(task->source));
	json_object_set_new(object, "counts", admin_task_counts_json(task));
	json_object_set_new(object, "findings", findings_json(task->findings));
	json_object_set_new(
		object, "findings_left_out", json_integer((json_int_t)task->findings_left_out));
	json_object_set_new(object, "error", admin_json_text(task->error));
	return object;
}

static struct error *list_tasks(struct admin_request *request)
{
	struct task_entry *tasks;
	size_t count;
	struct admin_page page = admin_page_begin(request);
	struct error *err = task_list(&request->op, engine_of(request), &tasks, &count);
	for (size_t i = 0; !err && i < count; i++) {
		/* Task ids sort by creation time. */
		struct slice name = slice_from_cstr(uuid_text(&request->op.arena, tasks[i].id));
		if (admin_page_wants(&page, name))
			admin_page_add(&page, name, task_json(&request->op, &tasks[i]));
	}
	admin_page_end(request, &page, "tasks");
	return err;
}

static struct error *list_kinds(struct admin_request *request)
{
	json_t *list = json_array();
	for (size_t i = 0; i < task_kind_count; i++)
		json_array_append_new(list,
			json_pack("{s:s, s:b, s:s, s:b}", "kind", task_kinds[i].name, "account",
				task_kinds[i].takes_account, "help", task_kinds[i].help,
				"needs_input", task_kinds[i].takes_input));
	request->answer = json_pack("{s:o}", "kinds", list);
	return NULL;
}

static struct error *parse_id(struct admin_request *request, struct uuid *ret_id)
{
	if (uuid_parse(request->parts[2], ret_id))
		return NULL;
	return op_fail(&request->op, ERR_NOT_FOUND, "the task id must be a UUID");
}

void admin_answer_task(struct admin_request *request, const struct task_entry *entry)
{
	request->answer = task_json(&request->op, entry);
}

static struct error *answer_task(struct admin_request *request, struct uuid id)
{
	struct task_entry entry;
	TRY(task_get(&request->op, engine_of(request), id, &entry));
	const struct slice address = task_subject_parse(entry.task.subject).address;
	TRY(admin_may_see(request, address));

	struct admin_view view;
	TRY(admin_view_open(request, SLICE_NONE, &view));
	if (!admin_view_has(&view, entry.task.tenant, address, entry.task.created_us, true))
		return op_fail(
			&request->op, ERR_DENIED, "the task is from a former owner of the domain");
	admin_answer_task(request, &entry);
	return NULL;
}

static struct error *show_task(struct admin_request *request)
{
	struct uuid id;
	TRY(parse_id(request, &id));
	return answer_task(request, id);
}

/* Checks that the subject's account and mailbox exist, and replaces their names with the canonical
 * names. */
static struct error *find_subject(struct admin_request *request, struct slice *inout_subject)
{
	struct op *op = &request->op;
	struct user_info user;
	struct mailbox_status mailbox;
	struct task_subject subject = task_subject_parse(*inout_subject);

	/* The subject may be an account's id, because the log names accounts by their ids. */
	struct account_id id;
	const bool is_id = uuid_parse(subject.address, &id.uuid);
	if (is_id)
		subject.address =
			commit_name_account(op, mail_store_commit(request->context->store), id);
	TRY(user_get(op, request->context->accounts, subject.address, &user));
	if (is_id && !ID_EQUAL(user.account, id))
		return op_fail(op, ERR_NOT_FOUND, "no user has this account");

	subject.address = user.address;
	if (subject.path.len) {
		TRY(mailbox_find(
			op, request->context->store, user.account, subject.path, &mailbox));
		subject.path = mailbox.path;
	}
	*inout_subject = task_subject_print(&op->arena, &subject);
	return NULL;
}

static struct error *read_request(struct admin_request *request, struct task_request *ret_task)
{
	*ret_task = (struct task_request){.kind = admin_text_field(request, "kind"),
		.rate = (uint32_t)admin_number_field(request, "rate")};
	if (!json_object_get(request->body, "subject"))
		return NULL;
	ret_task->subject = admin_text_field(request, "subject");
	TRY(find_subject(request, &ret_task->subject));
	return NULL;
}

struct error *admin_submit_task(struct admin_request *request, const struct task_request *task)
{
	struct uuid id;
	struct tenant_ref tenant;
	struct task_request owned = *task;
	TRY(tenant_ref_of(&request->op, request->context->accounts,
		task_subject_parse(task->subject).address, &tenant));
	owned.tenant = tenant.id;
	TRY(task_submit(&request->op, engine_of(request), &owned, &id));
	task_runner_wake(request->context->tasks);
	const char *name = uuid_text(&request->op.arena, id);
	admin_made(request, "/v1/tasks/", slice_from_cstr(name));
	request->answer = json_pack("{s:s}", "id", name);
	return NULL;
}

static struct error *submit_task(struct admin_request *request)
{
	struct task_request task;
	TRY(read_request(request, &task));
	if (slice_equal(task.kind, SLICE("backup")))
		TRY(admin_require_backup(request));
	return admin_submit_task(request, &task);
}

static struct error *cancel_task(struct admin_request *request)
{
	struct uuid id;
	TRY(parse_id(request, &id));
	return task_cancel(&request->op, engine_of(request), id);
}

static struct error *dismiss_task(struct admin_request *request)
{
	struct uuid id;
	TRY(parse_id(request, &id));
	return task_dismiss(&request->op, engine_of(request), id);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/task-kinds", ADMIN_READ, ADMIN_SERVER, 200, list_kinds, "Lists the kinds of task", NULL, NULL, kinds_fields},
	{"GET", "v1/tasks", ADMIN_READ, ADMIN_SERVER, 200, list_tasks, "Lists queued, running and finished tasks", NULL, NULL, tasks_fields, NULL, true},
	{"POST", "v1/tasks", ADMIN_OPERATE, ADMIN_SERVER, 201, submit_task, "Submits a background task", NULL, new_task_fields, admin_task_id_fields},
	{"GET", "v1/tasks/{task}", ADMIN_READ, ADMIN_SCOPE_IS_OWN, 200, show_task, "Shows a task", NULL, NULL, admin_task_fields},
	{"DELETE", "v1/tasks/{task}", ADMIN_OPERATE, ADMIN_SERVER, 204, dismiss_task, "Takes a failed task off the list"},
	{"POST", "v1/tasks/{task}/cancel", ADMIN_OPERATE, ADMIN_SERVER, 204, cancel_task, "Cancels a task; finished work is kept"},
};
/* clang-format on */
const struct admin_routes admin_task_routes = ADMIN_ROUTES(routes);
