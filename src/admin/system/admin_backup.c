/* The routes of the logical backup. Its destination comes only from the settings. */

#include "jobs/backup/settings.h"
#include "admin/admin_private.h"
#include "node/clock_guard.h"
#include "node/disk_room.h"
#include "jobs/backup/prune.h"
#include "jobs/backup/staging.h"
#include "jobs/task/restore_account_kind.h"
#include "mail/store/account/known_damage.h"
#include "mail/store/store.h"
#include "jobs/task/backup_kind.h"
#include "jobs/task/task.h"
#include "base/file.h"

static const struct admin_field run_fields[] = {
	{"run", ADMIN_NUMBER, "Its number"},
	{"begun_us", ADMIN_TIME, "It has the mail that was acknowledged before this time"},
	{"complete", ADMIN_BOOL, "Whether it could read everything"},
	{"own", ADMIN_BOOL,
		"Whether it is this installation's; others are never pruned automatically"},
	{0},
};
static const struct admin_field backup_fields[] = {
	{"configured", ADMIN_BOOL, "Whether a destination is set"},
	{"last_complete_us", ADMIN_TIME, "When the last complete own run began", ADMIN_NULLABLE},
	{"stopped", ADMIN_TEXT, "Why this installation may not write there", ADMIN_NULLABLE},
	{"runs", ADMIN_LIST, "Oldest first", .fields = run_fields},
	{0},
};
static const struct admin_field start_fields[] = {
	{"full", ADMIN_BOOL, "Copy everything again", ADMIN_OPTIONAL},
	{"take_over", ADMIN_BOOL,
		"Continue the backup of another installation, or one whose runs have gone",
		ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field restore_fields[] = {
	{"account", ADMIN_TEXT, "The address or account id in the backup", 0, 1, 320},
	{"run", ADMIN_NUMBER, "Default: the newest run", ADMIN_OPTIONAL, 1, UINT32_MAX},
	{"mailbox", ADMIN_TEXT, "Only this folder and those below it", ADMIN_OPTIONAL, 1, 1000},
	{"into", ADMIN_TEXT, "Create the folders below this one", ADMIN_OPTIONAL, 1, 1000},
	{"to", ADMIN_TEXT, "The user who gets the mail; default: the same", ADMIN_OPTIONAL, 1, 320},
	{"scripts", ADMIN_BOOL, "Also restore the Sieve scripts, inactive", ADMIN_OPTIONAL},
	{"with_purged", ADMIN_BOOL, "Also restore mail that has been purged", ADMIN_OPTIONAL},
	{"other_tenant", ADMIN_BOOL,
		"Restore even if the mail was, or may have been, another tenant's", ADMIN_OPTIONAL},
	{"staging", ADMIN_UUID, "Read this staging folder instead of the destination",
		ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field prune_fields[] = {
	{"remove", ADMIN_NUMBER, "Also remove this run, even if it is foreign or unreadable",
		ADMIN_OPTIONAL, 1, UINT32_MAX},
	{0},
};
static const struct admin_field staging_fields[] = {
	{"id", ADMIN_UUID, "For v1/backup/restore-account"},
	{"folder", ADMIN_TEXT, "Its path on the server"},
	{"keep_free_bytes", ADMIN_NUMBER, "The space that must stay free on its disk"},
	{0},
};

static struct error *get_backup(struct admin_request *request)
{
	struct backup_survey survey = {0};
	if (backup_is_configured())
		TRY(backup_survey_destination(
			&request->op, mail_store_engine(request->context->store), &survey));
	const struct run_list runs = survey.runs;
	const struct run_name *complete = runs_last_complete(survey.own);
	json_t *list = json_array();
	for (size_t i = 0; i < runs.count; i++)
		json_array_append_new(
			list, json_pack("{s:I, s:I, s:b, s:b}", "run",
				      (json_int_t)runs.items[i].number, "begun_us",
				      (json_int_t)uuid_made_at_us(runs.items[i].id), "complete",
				      runs.items[i].is_complete, "own", runs.items[i].is_own));
	request->answer = json_pack("{s:b, s:o, s:o, s:o}", "configured", backup_is_configured(),
		"last_complete_us",
		complete ? json_integer((json_int_t)uuid_made_at_us(complete->id)) : json_null(),
		"stopped",
		survey.refusal ? admin_json_text(slice_from_cstr(survey.refusal)) : json_null(),
		"runs", list);
	return NULL;
}

static struct error *require_destination(struct admin_request *request)
{
	return backup_is_configured() ? NULL
				      : op_fail(&request->op, ERR_INVALID,
						"the backup has no destination; set "
						"backup.directory or backup.s3_bucket");
}

struct error *admin_require_backup(struct admin_request *request)
{
	TRY(require_destination(request));
	return backup_is_writable() ? NULL
				    : op_fail(&request->op, ERR_INVALID,
					      "the backup is read-only (backup.read_only or "
					      "backup.s3_read_versions)");
}

/* A backup run that is already in progress would lack the latest mail, so this request submits a
 * new run, which waits for the earlier run. */
static struct error *start_backup(struct admin_request *request)
{
	const struct backup_request options = {
		.is_full = json_is_true(json_object_get(request->body, "full")),
		.takes_over = json_is_true(json_object_get(request->body, "take_over"))};
	TRY(admin_require_backup(request));
	return admin_submit_task(
		request, &(struct task_request){.kind = SLICE("backup"),
				 .input = task_backup_input(&request->op.arena, &options)});
}

/* Prunes within the request, because on a full disk not even a task can be recorded. */
static struct error *prune_at_once(struct op *op, struct engine *engine, uint32_t removed_run)
{
	struct backup_survey survey;
	struct prune_report report;
	struct backup_store *store;
	struct uuid open;
	TRY(task_backup_find_open(op, engine, &open));
	TRY(backup_store_open(op, &store));
	struct error *err = backup_survey_to_write(op, store, engine, false, &survey);
	if (!err)
		err = backup_prune(op, store, &(struct backup_source){0}, &survey,
			(struct prune_request){true, removed_run, uuid_is_nil(open)}, &report);
	backup_store_close(store);
	return err ? err
		   : op_fail(op, ERR_LIMIT,
			     "%llu runs and %llu objects were pruned, but that could not be "
			     "recorded; the disk may be full",
			     (unsigned long long)report.runs, (unsigned long long)report.objects);
}

static struct error *submit_prune(struct admin_request *request, uint32_t removed_run)
{
	const struct backup_request options = {.only_prunes = true, .removed_run = removed_run};
	return admin_submit_task(
		request, &(struct task_request){.kind = SLICE("backup"),
				 .input = task_backup_input(&request->op.arena, &options)});
}

static struct error *start_prune(struct admin_request *request)
{
	struct engine *engine = mail_store_engine(request->context->store);
	const uint32_t removed_run = (uint32_t)admin_number_field(request, "remove");
	TRY(admin_require_backup(request));
	struct error *err = submit_prune(request, removed_run);
	return err && err->kind == ERR_UNAVAILABLE && !engine->is_shared
		       ? prune_at_once(&request->op, engine, removed_run)
		       : err;
}

static struct error *create_staging(struct admin_request *request)
{
	struct arena *arena = &request->op.arena;
	const struct uuid id = uuid_v7();
	TRY(backup_staging_create(&request->op, id));
	request->answer = json_pack("{s:s, s:s, s:I}", "id", uuid_text(arena, id), "folder",
		backup_staging_path(arena, id), "keep_free_bytes",
		(json_int_t)disk_room_kept_bytes());
	return NULL;
}

static struct error *drop_staging(struct admin_request *request)
{
	struct uuid id;
	if (!uuid_parse(request->parts[3], &id))
		return op_fail(&request->op, ERR_NOT_FOUND, "the id must be a UUID");
	return file_remove_tree(&request->op, backup_staging_path(&request->op.arena, id));
}

static struct error *accept_risk(struct admin_request *request)
{
	return known_damage_accept_risk(&request->op, mail_store_engine(request->context->store));
}

static struct error *accept_clock(struct admin_request *request)
{
	clock_accept();
	return NULL;
}

static struct error *normalise(struct admin_request *request, struct slice *inout_text)
{
	struct address address;
	TRY(address_normalise(&request->op, request->context->accounts, *inout_text, &address));
	*inout_text = address.text;
	return NULL;
}

static struct error *restore_account(struct admin_request *request)
{
	struct account_restoration restoration = {
		.run = (uint32_t)admin_number_field(request, "run"),
		.account = admin_text_field(request, "account"),
		.to = admin_text_field(request, "to"),
		.folder = admin_text_field(request, "mailbox"),
		.into = admin_text_field(request, "into"),
		.allows_other_tenant = json_is_true(json_object_get(request->body, "other_tenant")),
		.wants_purged = json_is_true(json_object_get(request->body, "with_purged")),
		.wants_scripts = json_is_true(json_object_get(request->body, "scripts"))};
	struct uuid id;
	restoration.has_chosen_target = restoration.to.len != 0;
	if (!uuid_parse(admin_text_field(request, "staging"), &restoration.staging))
		TRY(require_destination(request));
	if (!uuid_parse(restoration.account, &id))
		TRY(normalise(request, &restoration.account));
	else if (!restoration.to.len)
		return op_fail(&request->op, ERR_INVALID, "an account id requires \"to\"");
	if (!restoration.to.len)
		restoration.to = restoration.account;
	TRY(normalise(request, &restoration.to));
	return admin_submit_task(request,
		&(struct task_request){.kind = SLICE("restore-account"),
			.subject = restoration.to,
			.input = task_restore_account_input(&request->op.arena, &restoration)});
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/backup", ADMIN_READ, ADMIN_SERVER, 200, get_backup, "Lists the runs at the backup's destination", NULL, NULL, backup_fields},
	{"POST", "v1/backup", ADMIN_ADMIN, ADMIN_SERVER, 201, start_backup, "Starts a task that writes a run of the backup", NULL, start_fields, admin_task_id_fields},
	{"POST", "v1/backup/restore-account", ADMIN_ADMIN, ADMIN_SERVER, 201, restore_account, "Starts a task that restores one user's missing mail from the backup", NULL, restore_fields, admin_task_id_fields},
	{"POST", "v1/backup/prune", ADMIN_ADMIN, ADMIN_SERVER, 201, start_prune, "Starts a task that prunes the backup without making a run", NULL, prune_fields, admin_task_id_fields},
	{"POST", "v1/backup/accept-risk", ADMIN_ADMIN, ADMIN_SERVER, 204, accept_risk, "Stops deferring the mail that damaged rows keep out of backups"},
	{"POST", "v1/backup/staging", ADMIN_ADMIN, ADMIN_SERVER, 201, create_staging, "Creates a folder in which holdfastctl hands over an account of a checkpoint", NULL, NULL, staging_fields},
	{"DELETE", "v1/backup/staging/{id}", ADMIN_ADMIN, ADMIN_SERVER, 204, drop_staging, "Removes a staging folder that no task has been given"},
	{"POST", "v1/clock/accept", ADMIN_ADMIN, ADMIN_SERVER, 204, accept_clock, "Ends this node's pause of pruning and erasure after a jump of its clock"},
};
/* clang-format on */
const struct admin_routes admin_backup_routes = ADMIN_ROUTES(routes);
