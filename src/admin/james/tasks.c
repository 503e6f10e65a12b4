/* James's routes that list, show, await and cancel tasks, and its replies that name a task. */

#include <poll.h>

#include "base/clock.h"
#include "base/json_text.h"
#include "admin/james/call.h"
#include "mail/store/store.h"
#include "jobs/task/task.h"

#define AWAIT_DEFAULT_MS (UINT64_C(365) * 86400 * 1000)
#define POLL_MIN_MS UINT64_C(20)
#define POLL_MAX_MS UINT64_C(1000)

static void answer_id(struct james_call *call, const char *id)
{
	call->request->location = arena_printf(&call->op->arena, "/tasks/%s", id);
	call->answer = json_pack("{s:s}", "taskId", id);
}

struct error *james_start_task(struct james_call *call, const struct james_v1 *v1)
{
	json_t *reply;
	TRY(james_v1(call, v1, &reply));
	answer_id(call, james_text(reply, "id").ptr);
	return NULL;
}

struct error *james_record_task(
	struct james_call *call, const char *type, struct slice user, const json_t *counts)
{
	uint64_t now_us = clock_realtime_us();
	uint64_t begun_us = now_us - (clock_monotonic_ns() - call->op->begun_ns) / 1000;
	bool has_failed = james_integer(counts, "failed") > 0;
	char *report = counts ? json_dumps(counts, 0) : NULL;
	struct task task = {.kind = slice_from_cstr(type),
		.subject = user,
		.state = has_failed ? TASK_FAILED : TASK_DONE,
		.runs = 1,
		.created_us = begun_us,
		.started_us = begun_us,
		.ended_us = now_us,
		.findings = slice_from_cstr(report),
		.error = has_failed ? SLICE("some items failed and were kept") : SLICE_NONE};
	struct uuid id;
	struct error *err =
		task_record(call->op, mail_store_engine(call->request->context->store), &task, &id);
	free(report);
	if (err)
		return james_fail(call, 503, "the work is done, but its task was not recorded (%s)",
			error_kind_name(err->kind));
	answer_id(call, uuid_text(&call->op->arena, id));
	return NULL;
}

static const char *type_of(const json_t *task)
{
	static const struct {
		const char *kind, *of_all, *of_user;
	} types[] = {{"solve", "solve-mailbox-inconsistencies"},
		{"solve-rows", "solve-message-inconsistencies"},
		{"recount", "recompute-mailbox-counters"}, {"usage", "recompute-current-quotas"},
		{"reindex", "full-reindexing", "user-reindexing"},
		{"reindex-stale", "full-reindexing", "user-reindexing"},
		{"reindex-failed", "error-recovery-indexation"}, {"gc", "BlobGCTask"},
		{"summaries", "RecomputeAllFastViewProjectionItemsTask",
			"RecomputeUserFastViewProjectionItemsTask"},
		{"archive", "MailboxesExportTask"}, {"expire", "ExpireMailboxTask"},
		{"vault-restore", "deleted-messages-restore"}};
	for (size_t i = 0; i < ARRAY_SIZE(types); i++)
		if (james_text_is(task, "kind", types[i].kind))
			return types[i].of_user && james_text(task, "subject").len
				       ? types[i].of_user
				       : types[i].of_all;
	return james_text(task, "kind").ptr;
}

static const char *status_of(const json_t *task)
{
	if (james_text_is(task, "state", "done"))
		return "completed";
	if (james_text_is(task, "state", "cancelled"))
		return "canceled";
	if (james_text_is(task, "state", "failed"))
		return "failed";
	if (json_is_true(json_object_get(task, "cancelling")))
		return "canceledRequested";
	return james_text_is(task, "state", "queued") ? "waiting" : "inProgress";
}

/* A task from james_record_task() has its counts as JSON in its only finding. */
static json_t *information_json(const json_t *task)
{
	json_t *findings = json_object_get(task, "findings");
	json_t *information = NULL;
	struct slice first = json_slice(json_array_get(findings, 0));
	if (!task_kind_find(james_text(task, "kind")) && first.len)
		information = json_loadb(first.ptr, first.len, 0, NULL);
	if (!information) {
		information = json_copy(json_object_get(task, "counts"));
		json_object_set(information, "findings", findings);
	}
	if (james_text_is(task, "kind", "archive"))
		json_object_set_new(information, "stage",
			json_string(james_text_is(task, "state", "done")     ? "COMPLETED"
				    : james_text_is(task, "state", "queued") ? "STARTING"
									     : "ZIPPING"));
	json_object_set_new(information, "timestamp",
		james_time_json(james_integer(task, "ended_us") ? james_integer(task, "ended_us")
								: clock_realtime_us()));
	json_object_set_new(information, "type", json_string(type_of(task)));
	json_object_set_new(information, "username", james_text_or_null(task, "subject"));
	json_object_set_new(information, "error", james_text_or_null(task, "error"));
	return information;
}

static json_t *ended_json(const json_t *task, const char *state)
{
	return james_time_json(
		james_text_is(task, "state", state) ? james_integer(task, "ended_us") : 0);
}

static json_t *report_json(const json_t *task)
{
	return json_pack("{s:O, s:s, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "taskId",
		json_object_get(task, "id"), "type", type_of(task), "status", status_of(task),
		"submitDate", james_time_json(james_integer(task, "created_us")), "startedDate",
		james_time_json(james_integer(task, "started_us")), "completedDate",
		ended_json(task, "done"), "cancelledDate", ended_json(task, "cancelled"),
		"failedDate", ended_json(task, "failed"), "executedOn",
		james_text_or_null(task, "node"), "additionalInformation", information_json(task));
}

static struct error *read_status(struct james_call *call, struct slice *ret_status)
{
	static const char *const statuses[] = {"waiting", "inProgress", "canceledRequested",
		"canceled", "completed", "failed", NULL};
	static const struct admin_field field = {"status", ADMIN_TEXT, .choices = statuses};
	*ret_status = james_parameter(call, "status");
	if (slice_equal(*ret_status, SLICE("cancelled")))
		*ret_status = SLICE("canceled");
	return ret_status->ptr ? admin_check_text(call->op, &field, *ret_status) : NULL;
}

static bool passes(struct slice filter, const char *value)
{
	return !filter.ptr || slice_equal(filter, slice_from_cstr(value));
}

static struct error *list_tasks(struct james_call *call)
{
	struct james_list list = {V1("GET", "tasks"), "tasks"};
	struct slice status;
	TRY(read_status(call, &status));
	call->answer = json_array();
	while (james_next(call, &list))
		if (passes(status, status_of(list.item)) &&
			passes(james_parameter(call, "type"), type_of(list.item)))
			json_array_insert_new(call->answer, 0, report_json(list.item));
	TRY(list.err);
	return james_window(call, call->answer);
}

static struct error *read_task(struct james_call *call, json_t **ret_task)
{
	return james_v1(call, V1("GET", "tasks/*", {call->names[0]}), ret_task);
}

static struct error *show_task(struct james_call *call)
{
	json_t *task;
	TRY(read_task(call, &task));
	call->answer = report_json(task);
	return NULL;
}

/* The socket is polled here, because the HTTP server does not watch a connection while its request
 * is being processed. */
static bool client_has_left(const struct james_call *call)
{
	struct pollfd watched = {http_descriptor(call->request->connection), POLLRDHUP, 0};
	return poll(&watched, 1, 0) > 0;
}

static struct error *await_task(struct james_call *call)
{
	uint64_t now_ns = clock_monotonic_ns(), timeout_ms = AWAIT_DEFAULT_MS;
	uint64_t waited_ms = (now_ns - call->op->begun_ns) / NS_PER_MS;
	json_t *task;
	TRY(james_duration(call, "timeout", 1000, &timeout_ms));
	TRY(read_task(call, &task));
	if (!james_text_is(task, "state", "queued") && !james_text_is(task, "state", "running")) {
		call->answer = report_json(task);
		return NULL;
	}
	if (waited_ms >= timeout_ms || client_has_left(call))
		return james_fail(call, 408, "the task has not ended yet");
	uint64_t pause_ms = MIN_OF(MAX_OF(waited_ms / 4, POLL_MIN_MS), POLL_MAX_MS);
	call->again_ns = now_ns + MIN_OF(pause_ms, timeout_ms - waited_ms) * NS_PER_MS;
	return NULL;
}

/* /v1 returns 422 for a task that has already ended, which is no error here. */
static struct error *cancel_task(struct james_call *call)
{
	return james_allow(
		call, 422, james_v1(call, V1("POST", "tasks/*/cancel", {call->names[0]}), NULL));
}

/* clang-format off */
const struct james_route james_task_routes[] = {
	{"GET", "tasks", 200, list_tasks, "status type offset limit"},
	{"GET", "tasks/*", 200, show_task},
	{"DELETE", "tasks/*", 204, cancel_task},
	{"GET", "tasks/*/await", 200, await_task, "timeout"},
	{0},
};
/* clang-format on */
