/* The commands of the scheduled backup. backup list, backup verify and restore read the destination
 * themselves, so they work without a server. */

#include <stdio.h>
#include <stdlib.h>

#include "base/config/config.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/init/ctl_init_host.h"
#include "programs/holdfastctl/storage/ctl_restore_run.h"
#include "programs/runtime/all_settings.h"
#include "programs/runtime/app_settings.h"
#include "programs/holdfastctl/storage/ctl_retire.h"

#define DEFAULT_JOBS 8

/* ---- Through the server ---- */

static int check_destination(struct ctl *ctl)
{
	AUTO_REPLY(reply);
	int code = ctl_call(ctl, 1, NULL, &reply);
	bool is_configured = json_is_true(json_object_get(reply.json, "configured"));
	if (code)
		return code;
	if (!is_configured)
		return ctl_complain(
			&ctl->op, op_fail(&ctl->op, ERR_INVALID,
					  "the backup has no destination; set backup.directory or "
					  "backup.s3_bucket. "
					  "For a checkpoint in a folder of this name, write ./%s",
					  ctl->command->verb));
	return EXIT_SUCCESS;
}

/* ---- At the destination ---- */

static const struct ctl_column columns[] = {{"RUN", "run", CTL_NUMBER},
	{"BEGUN", "begun_us", CTL_DATE}, {"STATE", "state", CTL_TEXT},
	{"ACCOUNTS", "accounts", CTL_NUMBER}, {"MESSAGES", "messages", CTL_NUMBER},
	{"WRITTEN", "written_bytes", CTL_SIZE}, {"PROBLEMS", "problems", CTL_NUMBER}, {0}};

/* Appends a run to the list. Returns false if its manifest cannot be read. */
static bool list_run(
	struct op *op, struct backup_store *store, const struct run_name *name, json_t *list)
{
	struct run_manifest manifest = {0};
	struct error *err = run_manifest_read(op, store, name->object, &manifest);
	const struct backup_totals *totals = &manifest.run.totals;
	const char *state = name->is_complete ? "complete" : "incomplete";
	if (err)
		ctl_complain(op, err);
	json_array_append_new(list,
		json_pack("{s:I, s:I, s:s, s:I, s:I, s:I, s:I}", "run", (json_int_t)name->number,
			"begun_us", (json_int_t)uuid_made_at_us(name->id), "state",
			err ? "unreadable" : state, "accounts", (json_int_t)totals->accounts,
			"messages", (json_int_t)totals->messages, "written_bytes",
			(json_int_t)totals->bytes, "problems", (json_int_t)totals->problems));
	return !err;
}

static int list_runs(struct ctl *ctl, struct backup_store *store)
{
	struct op *op = &ctl->op;
	json_auto_t *answer = json_pack("{s:[]}", "runs");
	json_t *list = json_object_get(answer, "runs");
	struct run_list runs;
	bool are_readable = true;
	struct error *err = runs_list(op, store, &runs);
	if (err)
		return ctl_complain(op, err);
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < runs.count; i++) {
		are_readable &= list_run(op, store, &runs.items[i], list);
		arena_release(&op->arena, mark);
	}
	if (ctl->wants_json)
		ctl_print_json(answer);
	else
		ctl_print_table(list, columns);
	return are_readable ? EXIT_SUCCESS : EXIT_FAILURE;
}

static int read_run(struct ctl *ctl, struct backup_store *store, const char *directory)
{
	json_auto_t *result = json_object();
	const struct run_request request = {.store = store,
		.run = (uint32_t)ctl_number(ctl, "--run", 0),
		.jobs = (unsigned)ctl_number(ctl, "--jobs", DEFAULT_JOBS),
		.config_path = ctl->config_path,
		.directory = directory,
		.keeps_uidvalidity = ctl_has(ctl, "--keep-uidvalidity")};
	struct error *err =
		(directory ? ctl_restore_run : ctl_verify_run)(&ctl->op, &request, result);
	if (json_object_size(result))
		(ctl->wants_json ? ctl_print_json : ctl_print_fields)(result);
	return err ? ctl_complain(&ctl->op, err) : EXIT_SUCCESS;
}

static int verify(struct ctl *ctl, struct backup_store *store)
{
	return read_run(ctl, store, NULL);
}

static int restore(struct ctl *ctl, struct backup_store *store)
{
	const char *directory = ctl->data ? ctl->data : app_config.data;
	return read_run(ctl, store, arena_cstr(&ctl->op.arena, slice_from_cstr(directory)));
}

static int at_destination(struct ctl *ctl, int (*work)(struct ctl *, struct backup_store *))
{
	struct op *op = &ctl->op;
	struct config *config = server_config_new();
	struct backup_store *store = NULL;
	struct error *err = config_load(op, config, config_find(ctl->config_path));
	if (!err)
		err = backup_store_open(op, &store);
	int code = err ? ctl_complain(op, err) : work(ctl, store);
	if (!err && work == restore)
		init_restore_rspamd(op, config, config_find(ctl->config_path));
	backup_store_close(store);
	config_free(config);
	return code;
}

/* ---- Commands ---- */

static int check_numbers(struct ctl *ctl)
{
	uint64_t run = ctl_number(ctl, "--run", 1), jobs = ctl_number(ctl, "--jobs", DEFAULT_JOBS);
	if (!run || run > UINT32_MAX)
		return ctl_refuse(ctl, "--run is out of range");
	return jobs && jobs <= RESTORE_JOBS_MAX ? EXIT_SUCCESS
						: ctl_refuse(ctl, "--jobs is out of range");
}

static int list_command(struct ctl *ctl)
{
	return at_destination(ctl, list_runs);
}

static int verify_command(struct ctl *ctl)
{
	return at_destination(ctl, verify);
}

static int restore_command(struct ctl *ctl)
{
	return at_destination(ctl, restore);
}

/* clang-format off */
const struct ctl_command ctl_backup_run_commands[] = {
	{"backup", "run", "[--full{full}] [--take-over{take_over}]", {"POST /v1/backup", "GET /v1/backup"},
		"Writes a run to the destination in the settings (backup.directory or backup.s3_bucket), and prunes old runs. --full copies everything again. --take-over continues the backup of another installation, such as the one that this was restored from, or one whose runs have gone.",
		"",
		.defaults = CTL_JSON({"full": false, "take_over": false}), .prepare = check_destination, .run = ctl_run_once, .starts_task = true},
	{"backup", "final", "[--nodes-stopped]", {"POST /v1/backup", "POST /v1/store/stop"},
		"Stops every node, writes a last run, and retires the store if that run is complete. Restore it with --keep-uidvalidity. --nodes-stopped confirms that the nodes which have not signed off are stopped.",
		"", .defaults = "{}", .run = ctl_final_run},
	{"backup", "prune", "[--remove N{remove}]", {"POST /v1/backup/prune", "GET /v1/backup"},
		"Removes the runs that the backup.keep settings do not keep, and unused objects. --remove also removes run N, even if it is unreadable or another installation's.",
		"--remove 12", .defaults = "{}", .prepare = check_destination, .run = ctl_run_once, .starts_task = true},
	{"backup", "accept-risk", "", {"POST /v1/backup/accept-risk"},
		"Stops deferring the mail that damaged rows keep out of backups. A restore will lose that mail.",
		"", .done = "Mail is accepted even if no backup can save it."},
	{"backup", "list", "", {0},
		"Lists the runs at the destination in the settings.",
		"", .run = list_command},
	{"backup", "verify", "[--run N] [--jobs N]", {0},
		"Reads a run (by default the newest), and verifies every checksum and the content key. Exits with 1 if anything is damaged or missing.",
		"", .prepare = check_numbers, .run = verify_command, .done = "The run is intact."},
	{"restore", "", "[--run N] [--jobs N] [--keep-uidvalidity]", {0},
		"Restores a run (by default the newest) into the empty stores that the settings name, and verifies every message. Mailboxes get a new UIDVALIDITY; --keep-uidvalidity is for the run of `backup final`. With any other run it skips UIDs, and clients delete the mail that came later.",
		"--run 12", .prepare = check_numbers, .run = restore_command, .done = "Restored the run."},
	{"restore-account", "", "ADDRESS{account} [--run N{run}] [--folder PATH{mailbox}] [--to ADDRESS{to}] [--into PATH{into}] [--scripts{scripts}] [--with-purged{with_purged}] [--other-tenant{other_tenant}]",
		{"POST /v1/backup/restore-account"},
		"Copies the user's mail that is missing or damaged on the running server out of a run (by default the newest). A removed user is created again, disabled. --scripts adds the Sieve scripts, inactive. --with-purged also restores purged mail. --other-tenant lets the mail go to another tenant than it had.",
		"alice@example.org --folder Clients",
		.allows_empty = true, .prepare = check_numbers, .run = ctl_run_once, .starts_task = true},
	{"clock", "accept", "", {"POST /v1/clock/accept"},
		"Confirms that this node's clock is right after a large jump or a long downtime, so that pruning and erasure resume.",
		"", .done = "Accepted the clock."},
	{0},
};
/* clang-format on */
