/* Opens the data directory of a stopped server for holdfastctl, and renews UIDVALIDITY in it. */

#include "programs/holdfastctl/storage/ctl_offline.h"

#include <unistd.h>

#include "programs/runtime/app_settings.h"
#include "programs/runtime/privileges.h"
#include "programs/runtime/all_settings.h"
#include "base/clock.h"
#include "base/log.h"
#include "mail/store/folders/uidvalidity.h"
#include "jobs/copy/copy.h"
#include "programs/holdfastctl/storage/ctl_schema.h"
#include "storage/copies/clone_state.h"
#include "storage/copies/store_record.h"
#include "storage/cluster/running.h"
#include "storage/engine/change_log.h"
#include "storage/engine/postgresql/postgresql.h"
#include "storage/schema/admin.h"

/* Gives the directory's contents to its owner. If that is root, they go to `usual_owner` or, if
 * that is 0, to the user of the setting `user`. */
static struct error *give(struct op *op, const char *directory, uid_t usual_owner)
{
	const uid_t owner = privileges_owner(directory);
	return owner || usual_owner ? privileges_give_to(op, owner ? owner : usual_owner, directory)
				    : privileges_give(op, app_config.user, directory);
}

struct error *offline_hand_over(struct op *op, const char *directory, uid_t usual_owner)
{
	struct data_directory data;
	TRY(data_directory_open_for_repair(op, directory, &data));
	struct error *err = give(op, directory, usual_owner);
	data_directory_close(&data);
	return err;
}

/* Switches from root to the server's user, because files owned by root would keep the server from
 * starting after an interruption. The process keeps root's access to files, because only root may
 * be able to read a backup or a key. */
static struct error *act_as_server(struct op *op, struct offline *offline)
{
	if (geteuid() != 0)
		return NULL;
	TRY(give(op, offline->data.path, 0));
	TRY(privileges_lend_to_owner(op, offline->data.path));
	privileges_keep_file_access();
	offline->acts_as_server = true;
	return NULL;
}

struct error *offline_open(
	struct op *op, const char *config_path, const char *directory, struct offline *ret_offline)
{
	*ret_offline = (struct offline){.config = server_config_new(), .data.lock = -1};
	log_set_level(LOG_LEVEL_WARNING);
	if (access(arena_printf(&op->arena, "%s/" DATA_FORMAT_FILE, directory), F_OK) != 0)
		return op_fail(op, ERR_NOT_FOUND,
			"%s is not a data directory: cannot read its " DATA_FORMAT_FILE " file: %m",
			directory);
	TRY(data_directory_open_for_repair(op, directory, &ret_offline->data));
	TRY(config_load(op, ret_offline->config, config_find(config_path)));
	storage_derive_settings(ret_offline->config);
	return act_as_server(op, ret_offline);
}

static bool does_not_wait(void)
{
	return true;
}

struct error *offline_open_storage(
	struct op *op, struct offline *offline, const char *content_store)
{
	offline->has_storage = true;
	if (content_store)
		return storage_open_copy(op, &offline->data, content_store, &offline->storage);
	return storage_open(
		op, &offline->data, (struct rocksdb_owner){0}, does_not_wait, &offline->storage);
}

static struct error *prepare_storage(struct op *op, const char *config_path, const char *directory,
	bool creates_schema, struct offline *ret_offline)
{
	const char *setting;
	*ret_offline = (struct offline){.config = server_config_new(), .data.lock = -1};
	log_set_level(LOG_LEVEL_WARNING);
	TRY(config_load(op, ret_offline->config, config_find(config_path)));
	storage_derive_settings(ret_offline->config);
	struct error *err = storage_check(op, &setting);
	if (err)
		return config_fault(op, ret_offline->config, setting, err->message);

	directory =
		arena_cstr(&op->arena, slice_from_cstr(directory ? directory : app_config.data));
	if (!creates_schema &&
		access(arena_printf(&op->arena, "%s/" DATA_FORMAT_FILE, directory), F_OK) != 0)
		return op_fail(op, ERR_NOT_FOUND, "%s is not a data directory: %m", directory);
	TRY(data_directory_open(op, directory, &ret_offline->data));
	TRY(act_as_server(op, ret_offline));
	if (creates_schema)
		TRY(schema_create_for_copy(op));
	op->deadline_ns = 0;
	ret_offline->has_storage = true;
	return NULL;
}

struct error *offline_open_unchecked(struct op *op, const char *config_path, const char *directory,
	bool creates_schema, struct offline *ret_offline)
{
	TRY(prepare_storage(op, config_path, directory, creates_schema, ret_offline));
	return storage_open_unchecked(op, &ret_offline->data, does_not_wait, &ret_offline->storage);
}

struct error *offline_open_rows(
	struct op *op, const char *config_path, const char *directory, struct offline *ret_offline)
{
	TRY(prepare_storage(op, config_path, directory, false, ret_offline));
	return storage_open_rows(op, &ret_offline->data, does_not_wait, &ret_offline->storage);
}

/* The tables are truncated, because deletes would leave tombstones that hide the restored rows,
 * whose versions are older. */
struct error *offline_empty(struct op *op, struct storage *storage, uint32_t run_number)
{
	struct engine *engine = storage->engine;
	const struct node_info *node;
	TRY(node_find_running(op, engine, storage->node, NULL, NULL, &node));
	if (node)
		return op_fail(op, ERR_EXISTS,
			"the node " SLICE_FMT " is running on the target store; stop it first",
			SLICE_ARG(node->name));
	TRY(restore_mark_set(op, engine, &(struct restore_mark){.run_number = run_number}));
	if (change_log_of(engine))
		TRY(change_log_reset(op, change_log_of(engine), (struct uuid){0}));

	/* The task table is kept, because it has the installation's id and the feature level. */
	size_t count, chosen = 0;
	const struct table *const *all = table_all(&count);
	const struct table *tables[UINT8_MAX];
	for (size_t i = 0; i < count; i++)
		if (!copy_leaves_table(all[i]) && all[i] != &task_table)
			tables[chosen++] = all[i];
	if (storage->cluster)
		return schema_truncate(op, tables, chosen);
	for (size_t i = 0; i < chosen; i++)
		TRY((storage->postgresql ? postgresql_truncate : rocksdb_truncate)(
			op, engine, tables[i]));
	return NULL;
}

void offline_wait_for_next_second(void)
{
	uint64_t second = clock_realtime_us() / US_PER_S;
	while (clock_realtime_us() / US_PER_S == second)
		clock_sleep_ns(10 * NS_PER_MS);
}

struct error *offline_renew(struct op *op, struct offline *offline)
{
	struct renewal renewal = {0};
	for (;;) {
		AUTO_OP(step, "renew UIDVALIDITY");
		bool found;
		struct error *err = uidvalidity_renew_next(
			&step, offline->storage.mails, renewal.account, &found, &renewal);
		if (err)
			return op_error_copy(op, err);
		if (!found)
			break;
		offline->renewed += renewal.outcome == RENEWAL_DONE;
		offline->elsewhere += renewal.outcome == RENEWAL_ELSEWHERE;
		offline->damaged += renewal.outcome == RENEWAL_DAMAGED;
	}
	offline_wait_for_next_second();
	TRY(clone_state_record_renewal(op, offline->storage.engine));

	/* In a cluster, the need to hold the queue is recorded in the store instead of the data
	 * directory, because another node may start first. */
	const bool is_for_all = offline->storage.engine->is_shared;
	if (is_for_all)
		TRY(clone_state_change_recovery_steps(
			op, offline->storage.engine, RECOVERY_HOLD_QUEUE, 0));
	TRY(data_directory_end_renewal(op, offline->data.path));
	return is_for_all ? data_directory_unmark_queue(op, offline->data.path) : NULL;
}

struct error *offline_close(struct op *op, struct offline *offline)
{
	struct error *err = NULL;
	if (offline->has_storage)
		storage_close(&offline->storage);
	if (offline->acts_as_server)
		privileges_take_back();
	else if (offline->data.lock >= 0)
		err = give(op, offline->data.path, 0);
	data_directory_close(&offline->data);
	config_free(offline->config);
	return err;
}
