/* holdfastctl salvage and holdfastctl uidvalidity renew --offline. Both mark the directory before
 * they change it, so a server refuses it until UIDVALIDITY has been renewed. */

#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>
#include <unistd.h>

#include "programs/holdfastctl/storage/ctl_offline.h"
#include "programs/holdfastctl/ctl_run.h"
#include "base/file.h"
#include "storage/engine/rocksdb/rocksdb_wal.h"

static bool is_embedded(void)
{
	return strcmp(storage_engine_name(), "rocksdb") == 0;
}

static struct error *save_logs(struct op *op, const struct offline *offline,
	const struct rocksdb_files *files, const char *folder)
{
	TRY(file_make_folder(op, folder));
	for (size_t i = 0; i < files->count; i++)
		TRY(file_copy(op, files->items[i].path,
			arena_printf(&op->arena, "%s/%s", folder, files->items[i].name)));
	return file_sync_all(op, offline->data.path);
}

/* Cuts the write-ahead log at the damaged write, and removes the later files, whose writes depend
 * on it. The damaged file is cut last, so that an interruption cannot leave later writes after a
 * gap that no check would find. */
static struct error *cut_logs(
	struct op *op, const char *rows, const struct rocksdb_wal_report *report)
{
	const char *damaged = report->files.items[0].path;
	for (size_t i = report->files.count; i-- > 1;)
		if (unlink(report->files.items[i].path) != 0)
			return file_fail(op, "remove", report->files.items[i].path);
	TRY(file_sync(op, rows));
	if (truncate(damaged, (off_t)report->good_bytes) != 0)
		return file_fail(op, "truncate", damaged);
	return file_sync(op, damaged);
}

static struct error *renew(struct op *op, struct offline *offline, json_t *result)
{
	const char *rows = data_directory_file(&op->arena, &offline->data, DATA_ROWS);
	/* The embedded store must exist. Otherwise, on a Cassandra node whose settings were not
	 * given, the command would create an empty store and succeed. */
	if (is_embedded() && access(rows, F_OK) != 0)
		return op_fail(op, ERR_NOT_FOUND,
			"cannot read %s (%m): name the server's settings with --config", rows);
	TRY(data_directory_begin_renewal(op, offline->data.path));
	TRY(offline_open_storage(op, offline,
		is_embedded() ? config_value(offline->config, "content.store") : NULL));
	TRY(offline_renew(op, offline));
	json_object_update_new(result,
		json_pack("{s:I, s:I, s:I}", "accounts_renewed", (json_int_t)offline->renewed,
			"accounts_in_other_data_centers", (json_int_t)offline->elsewhere,
			"accounts_failed", (json_int_t)offline->damaged));
	return NULL;
}

static struct error *salvage(struct op *op, struct offline *offline, json_t *result)
{
	struct rocksdb_wal_report report;
	const char *rows = data_directory_file(&op->arena, &offline->data, DATA_ROWS);
	if (!is_embedded())
		return op_fail(
			op, ERR_INVALID, "salvage is for the embedded engine only (engine.kind)");
	TRY(rocksdb_wal_check(op, rows, &report));
	if (!report.is_corrupt && data_directory_needs_renewal(op, offline->data.path))
		return renew(op, offline, result);
	if (!report.is_corrupt)
		return op_fail(op, ERR_INVALID,
			"the write-ahead log in %s is not corrupt, so nothing was changed", rows);
	const char *saved = arena_printf(
		&op->arena, "%s/salvaged-%s", offline->data.path, uuid_text(&op->arena, uuid_v7()));
	uint64_t bytes = 0;
	for (size_t i = 0; i < report.files.count; i++)
		bytes += report.files.items[i].size;
	TRY(data_directory_begin_renewal(op, offline->data.path));
	TRY(save_logs(op, offline, &report.files, saved));
	TRY(cut_logs(op, rows, &report));
	json_object_set_new(
		result, "discarded_bytes", json_integer((json_int_t)(bytes - report.good_bytes)));
	json_object_set_new(result, "saved_logs", json_string(saved));
	return renew(op, offline, result);
}

static int run_offline(struct ctl *ctl)
{
	struct op *op = &ctl->op;
	struct offline offline;
	bool is_salvage = !ctl_has(ctl, "--offline");
	json_t *result = json_object();
	struct error *err = offline_open(op, ctl->config_path,
		is_salvage ? ctl->arguments[0] : ctl_option(ctl, "--offline"), &offline);
	if (!err)
		err = is_salvage ? salvage(op, &offline, result) : renew(op, &offline, result);
	struct error *closing = offline_close(op, &offline);
	if (json_object_size(result))
		ctl_print(ctl, result);
	json_decref(result);
	err = err ? err : closing;
	if (!err)
		return offline.damaged ? EXIT_FAILURE : EXIT_SUCCESS;
	return ctl_complain(op, err);
}

/* clang-format off */
const struct ctl_command ctl_salvage_commands[] = {
	{"uidvalidity", "renew", "--offline DIRECTORY", {0},
		"Assigns a new UIDVALIDITY to every mailbox of a stopped server. After restoring a file-system or Cassandra snapshot, run it before starting the server.",
		"--offline /var/lib/holdfast", .run = run_offline},
	{"salvage", "", "DIRECTORY", {0},
		"Discards every change after the damage in the write-ahead log, including acknowledged mail. It keeps a copy of the log and assigns new UIDVALIDITY values.",
		"/var/lib/holdfast", .run = run_offline},
	{0},
};
/* clang-format on */
