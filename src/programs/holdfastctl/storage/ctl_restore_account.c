/* Unpacks a checkpoint into a scratch directory, and hands one account to the server as a run. */

#include <stdio.h>
#include <stdlib.h>

#include "node/disk_room.h"
#include "base/escape.h"
#include "jobs/backup/staging.h"
#include "mail/store/follow.h"
#include "storage/checkpoint/folder.h"
#include "programs/holdfastctl/storage/ctl_offline.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/runtime/privileges.h"
#include "programs/runtime/content_keys.h"
#include "storage/schema/feature_level.h"

enum { ROUTE_RESTORE, ROUTE_STAGING, ROUTE_DROP };

/* Finds the account in the backup. It prefers the account that has the address on the running
 * server, which may have had another address then. Otherwise it takes the account that had the
 * address in the backup. */
static struct error *find_account(
	struct ctl *ctl, struct storage *storage, struct account_id *ret_account)
{
	struct op *op = &ctl->op;
	const char *address = ctl->arguments[1];
	struct user_info user;
	uint64_t modseq = 0;
	AUTO_REPLY(live);
	TRY(ctl_request(op, ctl->socket_path, "GET",
		arena_printf(&op->arena, "v1/users/%s", ctl_encode(&op->arena, address)), NULL,
		&live));
	if (uuid_parse(slice_from_cstr(json_member_text(live.json, "account")), &ret_account->uuid))
		TRY(account_stored_modseq(op, storage->mails, *ret_account, &modseq));
	if (modseq)
		return NULL;
	struct error *err = user_get(op, storage->accounts, slice_from_cstr(address), &user);
	if (err)
		return op_wrap(op, err, "in the backup");
	*ret_account = user.account;
	return NULL;
}

static struct error *require_room(struct op *op, void *directory, uint64_t bytes)
{
	return disk_require_room(op, directory, bytes);
}

static struct error *unpack_and_stage(
	struct ctl *ctl, const struct backup_folder *folder, char *data, const char *staging)
{
	struct op *op = &ctl->op;
	struct backup_manifest manifest;
	struct account_id account;
	struct offline offline;
	TRY(backup_folder_manifest(op, folder, ctl->arguments[2], &manifest));
	TRY(backup_restore(op, folder, &manifest, data, DATA_FORMAT_FILE,
		&(struct file_watch){.tick = require_room, .context = data}));
	struct error *err = offline_open(op, ctl->config_path, data, &offline);
	if (!err)
		err = offline_open_storage(op, &offline, manifest.content_store);
	if (!err && features_allow(FEATURE_LEVEL_9))
		err = content_keys_require(op, offline.storage.engine);
	if (!err)
		err = find_account(ctl, &offline.storage, &account);
	if (!err)
		err = backup_stage_account(op, offline.storage.mails,
			offline.storage.content.stored, account, staging);
	struct error *left = offline_close(op, &offline);
	TRY(err ? err : left);
	const uid_t owner = privileges_owner(staging);
	return owner ? privileges_give_to(op, owner, staging) : NULL;
}

static struct error *stage(struct ctl *ctl, const char *staging)
{
	struct op *op = &ctl->op;
	const char *parent = ctl_option(ctl, "--scratch");
	struct backup_folder folder;
	TRY(backup_folder_open(op, ctl->arguments[0], BACKUP_READS, &folder));
	char *scratch = arena_printf(
		&op->arena, "%s/holdfast-restore-XXXXXX", parent ? parent : "/var/tmp");
	struct error *err = mkdtemp(scratch) ? NULL : file_fail(op, "create", scratch);
	if (!err) {
		err = unpack_and_stage(
			ctl, &folder, arena_printf(&op->arena, "%s/data", scratch), staging);
		struct error *left = file_remove_tree(op, scratch);
		err = err ? err : left;
	}
	backup_folder_close(&folder);
	return err;
}

/* Prints the text with its control characters escaped, because it can quote users' text. */
static void print_remark(struct arena *arena, const char *text)
{
	struct buf escaped = buf_in(arena);
	escape_text(&escaped, slice_from_cstr(text), "");
	if (escaped.len)
		fprintf(stderr, "holdfastctl: " SLICE_FMT "\n", SLICE_ARG(escaped));
}

/* This form of the command prints three counts instead of the task. */
static int await_counts(struct ctl *ctl, const char *id)
{
	struct arena *arena = &ctl->op.arena;
	AUTO_REPLY(task);
	struct error *err = ctl_follow_task(ctl, arena_printf(arena, "v1/tasks/%s", id), &task);
	if (err)
		return ctl_complain(&ctl->op, err);
	const json_t *findings = json_object_get(task.json, "findings");
	const json_t *counts = json_object_get(task.json, "counts");
	for (size_t i = 0; i < json_array_size(findings); i++)
		print_remark(arena, json_string_value(json_array_get(findings, i)));
	if (strcmp(json_member_text(task.json, "state"), "done") != 0) {
		const char *error = json_member_text(task.json, "error");
		print_remark(arena, *error ? error : "the task was cancelled");
		return EXIT_FAILURE;
	}
	json_auto_t *report = json_pack("{s:I, s:I, s:I}", "restored",
		ctl_number_of(counts, "restored"), "present", ctl_number_of(counts, "present"),
		"failed", ctl_number_of(counts, "failed"));
	if (ctl_number_of(counts, "purged"))
		json_object_set(report, "purged", json_object_get(counts, "purged"));
	ctl_print(ctl, report);
	return ctl_number_of(counts, "failed") ? EXIT_FAILURE : EXIT_SUCCESS;
}

static int restore_account(struct ctl *ctl)
{
	AUTO_REPLY(staging);
	AUTO_REPLY(task);
	int code = ctl_call(ctl, ROUTE_STAGING, NULL, &staging);
	if (code)
		return code;
	const char *folder = json_member_text(staging.json, "folder");
	disk_room_init(folder, (uint64_t)ctl_number_of(staging.json, "keep_free_bytes"));
	json_object_set(ctl->body, "staging", json_object_get(staging.json, "id"));
	struct error *err = stage(ctl, folder);
	code = err ? ctl_complain(&ctl->op, err) : ctl_call(ctl, ROUTE_RESTORE, NULL, &task);
	if (!code)
		return await_counts(ctl, ctl_announce_task(ctl, task.json));
	AUTO_REPLY(dropped);
	ctl_call(ctl, ROUTE_DROP, json_member_text(staging.json, "id"), &dropped);
	return code;
}

/* clang-format off */
const struct ctl_command ctl_restore_account_commands[] = {
	{"restore-account", "", "FOLDER ADDRESS{account} [BACKUP] [--folder PATH{mailbox}] [--to ADDRESS{to}] [--into PATH{into}] [--scripts{scripts}] [--with-purged{with_purged}] [--other-tenant{other_tenant}] [--scratch DIRECTORY]",
		{"POST /v1/backup/restore-account", "POST /v1/backup/staging", "DELETE /v1/backup/staging/{id}"},
		"Does the same with a checkpoint backup, which it first unpacks below --scratch (/var/tmp).",
		"/srv/backup/holdfast alice@example.org", .allows_empty = true, .run = restore_account},
	{0},
};
/* clang-format on */
