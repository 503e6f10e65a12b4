#include "programs/holdfastctl/storage/ctl_restore.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#include "programs/holdfastctl/storage/ctl_offline.h"
#include "programs/holdfastctl/storage/ctl_review.h"
#include "base/log.h"
#include "mail/repair/repair.h"

struct check {
	uint64_t accounts;
	uint64_t accounts_failed;
	uint64_t messages;
	struct account_repair_report report;
	struct op *op;
	const struct file_watch *watch;
};

static bool count_rows(void *context, size_t rows)
{
	struct check *check = context;
	check->messages += rows;
	return !check->watch->tick(check->op, check->watch->context, 0);
}

static struct error *check_account(
	struct op *op, struct storage *storage, struct slice key, struct check *check)
{
	struct account_id account;
	const struct repair_scope scope = {
		.parts = REPAIR_COUNTS | REPAIR_CONTENT, .pace = count_rows, .pace_context = check};
	if (!uuid_from_slice(slice_range(key, 0, sizeof(struct uuid)), &account.uuid))
		return op_fail(op, ERR_CORRUPT, "the key of an account is too short");
	check->accounts++;
	struct error *err =
		mail_store_repair_parts(op, storage->mails, account, &scope, &check->report);
	if (!err || err->kind != ERR_CORRUPT)
		return err;
	check->accounts_failed++;
	log_error(
		op, "account-damaged", FIELD_ID("account", op, account.uuid), FIELD_ERROR(op, err));
	return NULL;
}

static struct error *check_accounts(struct op *op, struct storage *storage, struct check *check)
{
	struct buf after = buf_heap();
	struct error *err = NULL;
	for (;;) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct slice *keys;
		size_t count;
		err = engine_partitions(storage->engine, op, &account_table, buf_as_slice(&after),
			1, &keys, &count);
		if (!err && count)
			err = check_account(op, storage, keys[0], check);
		if (err || !count)
			break;
		after.len = 0;
		buf_append(&after, keys[0]);
		arena_release(&op->arena, mark);
	}
	buf_done(&after);
	return err;
}

static bool is_whole(const struct check *check)
{
	const struct account_repair_report *report = &check->report;
	return !check->accounts_failed && !report->content_lost && !report->rows_lost &&
	       !report->counts_wrong;
}

static json_t *check_json(const struct backup_manifest *manifest, const struct check *check)
{
	return json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "backup",
		manifest->id, "taken_us", (json_int_t)manifest->taken_us, "files",
		(json_int_t)manifest->count, "bytes", (json_int_t)manifest->bytes, "accounts",
		(json_int_t)check->accounts, "accounts_failed", (json_int_t)check->accounts_failed,
		"messages", (json_int_t)(check->messages - check->report.deleted_read),
		"content_lost", (json_int_t)check->report.content_lost, "rows_lost",
		(json_int_t)check->report.rows_lost, "counts_wrong",
		(json_int_t)check->report.counts_wrong);
}

struct restoring {
	const struct restore_request *request;
	const struct file_watch *watch;
};

static struct error *pass_tick(struct op *op, void *context, uint64_t bytes)
{
	const struct restoring *restoring = context;
	return restoring->watch->tick(op, restoring->watch->context, bytes);
}

/* Marks the directory as needing a renewal or a queue hold. This runs while the format file still
 * keeps servers out, so no server can start on the directory without the mark. */
static struct error *require_renewal(struct op *op, void *context)
{
	const struct restore_request *request = ((const struct restoring *)context)->request;
	return request->keeps_uidvalidity ? data_directory_mark_queue(op, request->directory)
					  : data_directory_begin_renewal(op, request->directory);
}

/* Renews UIDVALIDITY under a lock on the backup folder, so that two restores from that folder
 * cannot renew in the same second and get the same values. */
static struct error *renew_in_turn(
	struct op *op, const struct backup_folder *folder, struct offline *offline)
{
	int lock = open(folder->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (lock < 0)
		return file_fail(op, "open", folder->path);
	/* A failed lock is only a warning, because NFS cannot lock a directory, and only concurrent
	 * restores need the lock. */
	if (flock(lock, LOCK_EX) != 0)
		fprintf(stderr,
			"holdfastctl: cannot lock %s (%m): do not run two restores at once\n",
			folder->path);
	struct error *err = offline_renew(op, offline);
	close(lock);
	return err;
}

static struct error *finish(struct op *op, const struct restore_request *request,
	const struct backup_manifest *manifest, struct offline *offline, struct check *check)
{
	TRY(offline_open(op, request->config_path, request->directory, offline));
	TRY(offline_open_storage(op, offline, manifest->content_store));
	if (!request->keeps_uidvalidity)
		TRY(renew_in_turn(op, request->folder, offline));
	else
		fputs("holdfastctl: warning: if mail came after this checkpoint, "
		      "--keep-uidvalidity reuses its UIDs; run `holdfastctl uidvalidity renew` "
		      "then\n",
			stderr);
	return check_accounts(op, &offline->storage, check);
}

struct error *ctl_restore(struct op *op, const struct restore_request *request,
	const struct file_watch *watch, json_t **ret_findings)
{
	struct backup_manifest manifest;
	struct offline offline;
	struct check check = {.op = op, .watch = watch};
	struct restoring restoring = {request, watch};
	const struct file_watch copying = {
		.tick = pass_tick, .confirm = require_renewal, .context = &restoring};
	const char *directory = request->directory;
	TRY(backup_folder_manifest(op, request->folder, request->id, &manifest));
	TRY(backup_restore(op, request->folder, &manifest, directory, DATA_FORMAT_FILE, &copying));
	struct error *err = finish(op, request, &manifest, &offline, &check);
	json_auto_t *review = json_array();
	if (!err)
		err = ctl_list_access(op, offline.storage.engine, review);
	TRY(offline_close(op, &offline));
	if (err && data_directory_needs_renewal(op, directory))
		return op_wrap(op, err,
			"%s was restored, and cannot be checked or served until `holdfastctl "
			"uidvalidity renew --offline %s` has succeeded",
			directory, directory);
	if (err)
		return op_wrap(op, err, "%s was restored, and cannot be checked", directory);
	*ret_findings = check_json(&manifest, &check);
	json_object_set_new(
		*ret_findings, "accounts_renewed", json_integer((json_int_t)offline.renewed));
	json_object_set(*ret_findings, REVIEW_FIELD, review);
	if (is_whole(&check))
		return NULL;
	return op_fail(op, ERR_CORRUPT, "%s was restored, but some messages failed verification",
		directory);
}
