#include "programs/holdfastctl/storage/ctl_retire.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/config/config.h"
#include "node/disk_room.h"
#include "programs/holdfastctl/ctl_syntax.h"
#include "jobs/backup/part.h"
#include "jobs/backup/settings.h"
#include "jobs/backup/take.h"
#include "jobs/copy/retire.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/storage/ctl_offline.h"
#include "programs/runtime/all_settings.h"
#include "programs/runtime/app_settings.h"
#include "programs/runtime/privileges.h"
#include "storage/engine/change_log.h"

#define STOP_TIMEOUT_NS (300 * NS_PER_S)

struct error *ctl_load_settings(
	struct op *op, const char *config_path, const char *directory, const char **ret_directory)
{
	struct config *config = server_config_new();
	struct error *err = config_load(op, config, config_find(config_path));
	*ret_directory =
		arena_cstr(&op->arena, slice_from_cstr(directory ? directory : app_config.data));
	config_free(config);
	return err;
}

bool ctl_server_is_running(struct op *op, const char *directory)
{
	const int lock = open(arena_printf(&op->arena, "%s/LOCK", directory), O_RDONLY | O_CLOEXEC);
	if (lock < 0)
		return false;
	const bool is_held = flock(lock, LOCK_SH | LOCK_NB) != 0;
	close(lock);
	return is_held;
}

struct error *ctl_stop_server(struct ctl *ctl, const char *directory)
{
	struct op *op = &ctl->op;
	AUTO_REPLY(reply);
	fputs("Stopping the server.\n", stderr);
	/* A failed request is ignored, because the server may exit before it replies. The data
	 * directory's lock shows whether it has stopped. */
	struct error *err =
		ctl_request(op, ctl->socket_path, "POST", "v1/store/stop", NULL, &reply);
	if (!err && ctl_fault(&reply))
		return op_fail(op, ERR_INVALID, "%s", ctl_fault(&reply));

	for (const uint64_t end_ns = clock_monotonic_ns() + STOP_TIMEOUT_NS;
		ctl_server_is_running(op, directory); clock_sleep_ns(20 * NS_PER_MS))
		if (clock_monotonic_ns() > end_ns)
			return err ? err
				   : op_fail(op, ERR_TIMEOUT,
					     "the server has not stopped; stop it, and repeat the "
					     "command");
	return NULL;
}

/* ---- The final run ---- */

/* Returns the name of the object that marks a run as final. The object exists only while the run's
 * source is retired. */
static const char *final_name(struct op *op, uint32_t number, struct uuid id)
{
	return arena_printf(&op->arena, "%sfinal", run_prefix(&op->arena, number, id));
}

struct error *ctl_run_is_final(
	struct op *op, struct backup_store *store, const struct backup_run *run, bool *ret_is)
{
	struct backup_names names;
	TRY(backup_store_list(op, store, final_name(op, run->number, run->id), &names));
	*ret_is = names.count != 0;
	return NULL;
}

/* Makes an ordinary backup run, and then stops the server. That run shows that the backup works,
 * and leaves little for the final run to copy during the downtime. */
static struct error *back_up_and_stop(struct ctl *ctl, const char *directory)
{
	struct op *op = &ctl->op;
	AUTO_REPLY(started);
	AUTO_REPLY(task);
	TRY(ctl_request(op, ctl->socket_path, "POST", "v1/backup", ctl->body, &started));
	if (ctl_fault(&started))
		return op_fail(op, ERR_INVALID, "%s", ctl_fault(&started));

	const char *id = json_member_text(started.json, "id");
	TRY(ctl_follow_task(ctl, arena_printf(&op->arena, "v1/tasks/%s", id), &task));
	if (strcmp(json_member_text(task.json, "state"), "done") != 0 ||
		ctl_number_of(json_object_get(task.json, "counts"), "failed"))
		return op_fail(op, ERR_CORRUPT,
			"the backup is incomplete, so the server keeps running; see holdfastctl "
			"task show %s",
			id);
	return ctl_stop_server(ctl, directory);
}

static struct error *write_run(struct op *op, struct storage *storage, struct backup_store *store,
	struct store_state *state)
{
	const struct backup_source source = {
		.mails = storage->mails, .stored = storage->content.stored};
	struct run_manifest manifest;
	struct backup_run run;
	bool is_finished;
	TRY(backup_run_begin(op, store, storage->engine,
		&(struct backup_request){.id = state->id, .nodes = 1}, &run, &is_finished));

	for (uint32_t number = 0; number <= run.account_parts + 1; number++) {
		struct backup_part *part = backup_part_new(&source, store, &run, number);
		struct error *err = NULL;
		for (bool is_done = false; !is_done && !err;) {
			AUTO_OP(step, "backup");
			err = op_error_copy(op, backup_part_step(&step, part, &is_done));
		}
		backup_part_free(part);
		TRY(err);
	}

	TRY(backup_run_finish(op, store, &run));
	TRY(run_manifest_choose(op, store, run.number, &manifest));
	TRY(backup_store_copy(op, store, run_manifest_name(&op->arena, &manifest.run)));
	state->run_number = run.number;
	return manifest.run.totals.problems
		       ? op_fail(op, ERR_CORRUPT,
				 "run %u is incomplete; see holdfastctl backup verify", run.number)
		       : NULL;
}

static struct error *retire(struct op *op, struct storage *storage, struct backup_store *store,
	bool are_nodes_stopped, struct store_state *ret_state)
{
	struct engine *engine = storage->engine;
	struct store_freeze freeze = {storage->node, are_nodes_stopped};
	TRY(store_state_get(op, engine, ret_state));

	if (ret_state->stage != STORE_RETIRED) {
		*ret_state = (struct store_state){STORE_RETIRED, uuid_v7()};
		struct error *err = store_freeze(op, engine, ret_state->id, &freeze);
		err = err ? err : write_run(op, storage, store, ret_state);
		err = err ? err : store_retire(op, engine, &freeze, ret_state);
		if (err) {
			TRY(store_thaw(op, engine));
			return op_wrap(
				op, err, "the store is not retired, so start its nodes again");
		}
	}
	if (!ret_state->run_number)
		return store_require_live(op, ret_state);

	struct error *err = backup_store_put(
		op, store, final_name(op, ret_state->run_number, ret_state->id), SLICE("\n"));
	return err && err->kind != ERR_EXISTS ? op_wrap(op, err,
							"the store is retired; repeat the command "
							"to mark its run as final")
					      : NULL;
}

/* Opens the store and retires it. It does so as the server's user, because the next server must be
 * able to read the final run. */
static struct error *open_and_retire(
	struct ctl *ctl, const char *directory, struct store_state *ret_state)
{
	struct op *op = &ctl->op;
	struct backup_store *store = NULL;
	struct offline offline;
	TRY(privileges_lend(op, app_config.user));
	disk_room_init(directory, rocksdb_limits.min_free_bytes);
	struct error *err =
		offline_open_unchecked(op, ctl->config_path, directory, false, &offline);
	err = err ? err : backup_store_open(op, &store);
	err = err ? err
		  : retire(op, &offline.storage, store, ctl_has(ctl, "--nodes-stopped"), ret_state);

	backup_store_close(store);
	privileges_take_back();
	struct error *closing = offline_close(op, &offline);
	return err ? err : closing;
}

int ctl_final_run(struct ctl *ctl)
{
	struct op *op = &ctl->op;
	struct store_state state = {0};
	const char *directory;
	struct error *err = ctl_load_settings(op, ctl->config_path, ctl->data, &directory);
	if (!err && !backup_is_writable())
		err = op_fail(op, ERR_INVALID,
			"the settings name no writable backup; set backup.directory or "
			"backup.s3_bucket");
	if (!err && ctl_server_is_running(op, directory))
		err = back_up_and_stop(ctl, directory);
	err = err ? err : open_and_retire(ctl, directory, &state);
	if (err)
		return ctl_complain(op, err);

	json_auto_t *result =
		json_pack("{s:I, s:s}", "run", (json_int_t)state.run_number, "store", "retired");
	ctl_print(ctl, result);
	return EXIT_SUCCESS;
}

/* ---- Reviving ---- */

static void unmark_final_run(struct op *op, const struct store_state *state)
{
	struct backup_store *store = NULL;
	struct error *err = backup_store_open(op, &store);
	err = err ? err
		  : backup_store_remove(op, store, final_name(op, state->run_number, state->id));
	backup_store_close(store);
	if (err)
		fprintf(stderr,
			"holdfastctl: warning: run %u is still marked as final, so never restore "
			"it with --keep-uidvalidity: %s\n",
			state->run_number, error_chain(&op->arena, err));
}

static struct error *revive(struct op *op, struct engine *engine, bool is_confirmed)
{
	struct store_state state;
	TRY(store_state_get(op, engine, &state));
	if (state.stage == STORE_RETIRED && !is_confirmed)
		return op_fail(op, ERR_INVALID,
			"the new store must never have served, and must never be started. "
			"Otherwise "
			"its mail is missing here, UIDs are reused, and each store deletes the "
			"other's "
			"content from a shared bucket. If you are sure, add --never-served");

	if (state.run_number)
		unmark_final_run(op, &state);
	if (change_log_of(engine))
		TRY(change_log_reset(op, change_log_of(engine), (struct uuid){0}));
	return store_thaw(op, engine);
}

int ctl_revive_store(struct ctl *ctl)
{
	struct offline offline;
	struct error *err =
		offline_open_unchecked(&ctl->op, ctl->config_path, ctl->data, false, &offline);
	err = err ? err : revive(&ctl->op, offline.storage.engine, ctl_has(ctl, "--never-served"));
	struct error *closing = offline_close(&ctl->op, &offline);
	return err || closing ? ctl_complain(&ctl->op, err ? err : closing) : EXIT_SUCCESS;
}
