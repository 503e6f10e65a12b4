/* The kinds of task that import, export and compare mail; jobs/migrate does the work. */

#include "jobs/task/task_private.h"

#include <assert.h>
#include <stdlib.h>

#include "jobs/migrate/imap/import.h"
#include "mail/store/content/room.h"

/* An export has the first seven counters of an import, and so uses import_order too. */
const char *const task_export_counts[] = {
	"mailboxes", "messages", "added", "there_already", "failed", "bytes", "left_out", NULL};

/* Each `_order` array maps a task's counters to those of struct import_report. A task's counters
 * are stored by position, so "updated" and "moved" must follow those that release 0.9.0 had. */
static const enum import_count import_order[] = {IMPORT_MAILBOXES, IMPORT_MESSAGES, IMPORT_ADDED,
	IMPORT_THERE, IMPORT_FAILED, IMPORT_BYTES, IMPORT_LEFT_OUT, IMPORT_UPDATED, IMPORT_MOVED};
const char *const task_import_counts[] = {"mailboxes", "messages", "added", "there_already",
	"failed", "bytes", "left_out", "updated", "moved", NULL};
static_assert(ARRAY_SIZE(task_import_counts) == ARRAY_SIZE(import_order) + 1, "a name for each");

static const enum import_count sync_order[] = {IMPORT_MAILBOXES, IMPORT_MESSAGES, IMPORT_ADDED,
	IMPORT_THERE, IMPORT_UPDATED, IMPORT_MOVED, IMPORT_FAILED, IMPORT_BYTES, IMPORT_LEFT_OUT};
const char *const task_sync_counts[] = {"mailboxes", "messages", "added", "there_already",
	"updated", "moved", "failed", "bytes", "left_out", NULL};
static_assert(ARRAY_SIZE(task_sync_counts) == ARRAY_SIZE(sync_order) + 1, "a name for each");

static const enum import_count compare_order[] = {
	IMPORT_MAILBOXES, IMPORT_MESSAGES, IMPORT_DIFFERENCES, IMPORT_FAILED, IMPORT_LEFT_OUT};
const char *const task_compare_counts[] = {
	"mailboxes", "messages", "differences", "failed", "left_out", NULL};
static_assert(ARRAY_SIZE(task_compare_counts) == ARRAY_SIZE(compare_order) + 1, "a name for each");

static bool goes_on(void *context)
{
	const struct task_run *run = context;
	return !run->pace || run->pace(run->pace_context, 0);
}

static bool pace(void *context, size_t messages)
{
	const struct task_run *run = context;
	return !run->pace || run->pace(run->pace_context, messages);
}

static void report_finding(void *context, struct slice line)
{
	task_add_finding(context, line);
}

struct own_import {
	struct importing *importing;
	struct account_id account;
};

/* Finds the account of the task's subject. It fails if the user is being removed, or if `wanted` is
 * set and the address now belongs to another account, which must not get this mail. */
static struct error *find_account(struct op *op, struct task_run *run, struct account_id wanted,
	struct account_id *ret_account)
{
	struct user_info user;
	TRY(user_get(op, run->accounts, run->task->subject, &user));
	if (user.is_leaving || (!uuid_is_nil(wanted.uuid) && !ID_EQUAL(user.account, wanted)))
		return op_fail(op, ERR_NOT_FOUND, "the user has been removed");
	*ret_account = user.account;
	return NULL;
}

static struct error *begin(struct op *op, struct task_run *run)
{
	struct import_request request;
	struct account_id account;
	if (!import_request_decode(&op->arena, run->task->input, &request))
		return op_fail(op, ERR_CORRUPT, "the task's input cannot be decoded");
	TRY(find_account(op, run, request.account, &account));
	const struct import_config config = {.store = run->store,
		.accounts = run->accounts,
		.account = account,
		.is_export = run->kind->parts & IMPORT_GOES_OUT,
		.only_compares = run->kind->parts & IMPORT_COMPARES,
		.syncs = !(run->kind->parts & (IMPORT_COMPARES | IMPORT_GOES_OUT)),
		.goes_on = goes_on,
		.pace = pace,
		.context = run};
	struct own_import *own = HEAP_NEW(struct own_import);
	*own = (struct own_import){importing_new(&config, &request), account};
	run->own = own;
	return NULL;
}

struct error *task_import_step(struct op *op, struct task_run *run, bool *ret_more)
{
	bool compares = run->kind->parts & IMPORT_COMPARES;
	const enum import_count *order = compares                          ? compare_order
					 : run->kind->parts & IMPORT_SYNCS ? sync_order
									   : import_order;
	size_t findings_len = run->findings.len;
	uint32_t findings_left_out = run->findings_left_out;
	struct import_report report = {.tell = report_finding, .context = run};
	if (!run->own)
		TRY(begin(op, run));
	struct own_import *own = run->own;
	TRY(find_account(op, run, own->account, &own->account));
	if (!(run->kind->parts & (IMPORT_COMPARES | IMPORT_GOES_OUT)))
		TRY(mail_store_require_room(op, run->store, 0));
	struct error *err = importing_step(op, own->importing, &run->cursor, &report, ret_more);
	if (err) {
		/* The findings of a failed step are dropped, because its retry reports them
		 * again. */
		run->findings.len = findings_len;
		run->findings_left_out = findings_left_out;
		return err;
	}
	for (size_t i = 0; run->kind->counts[i]; i++)
		run->counts[i] += report.counts[order[i]];
	return NULL;
}

void task_import_end(struct task_run *run)
{
	struct own_import *own = run->own;
	if (own)
		importing_free(own->importing);
	free(own);
	run->own = NULL;
}
