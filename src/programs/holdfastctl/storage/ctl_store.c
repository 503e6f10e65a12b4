/* holdfastctl store: moves the rows or the content, and changes the store's record. */

#include <libgen.h>
#include <stdlib.h>

#include "base/config/config.h"
#include "base/file.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/init/ctl_init_config.h"
#include "programs/holdfastctl/storage/ctl_copy_rows.h"
#include "programs/holdfastctl/storage/ctl_offline.h"
#include "programs/holdfastctl/storage/ctl_retire.h"
#include "programs/runtime/all_settings.h"
#include "programs/runtime/store_check.h"
#include "storage/blob/blob_file.h"
#include "storage/cluster/features.h"
#include "storage/engine/reserve.h"
#include "users/directory/quota/quota_policy.h"

static struct error *give_up_needs(struct ctl *ctl, struct storage *storage)
{
	struct op *op = &ctl->op;
	const struct store_needs provided = store_check_provided(op, storage);
	struct store_needs recorded;
	TRY(store_needs_get(op, storage->engine, &recorded));
	TRY(store_check_accept(op, storage));

	json_t *lost = json_array();
	for (size_t i = 0; i < recorded.count; i++)
		if (!store_needs_have(provided, recorded.items[i]))
			json_array_append_new(
				lost, json_stringn(recorded.items[i].ptr, recorded.items[i].len));
	json_auto_t *result = json_pack("{s:o}", "given_up", lost);

	/* Missing content files are given up only if no key or bucket was, because accepting one
	 * loss does not accept the other. */
	if (storage->content.folder && !json_array_size(lost)) {
		TRY(blob_file_accept_loss(op, storage->content.folder));
		json_object_set_new(
			result, "missing_files_given_up_in", json_string(storage->content.folder));
	}
	ctl_print(ctl, result);
	return NULL;
}

static int accept_loss(struct ctl *ctl)
{
	struct offline offline;
	struct error *err =
		offline_open_unchecked(&ctl->op, ctl->config_path, ctl->data, false, &offline);
	err = err ? err : give_up_needs(ctl, &offline.storage);
	struct error *closing = offline_close(&ctl->op, &offline);
	return err || closing ? ctl_complain(&ctl->op, err ? err : closing) : EXIT_SUCCESS;
}

/* ---- Turning on encryption ---- */

static struct error *add_key_unless_set(
	struct op *op, struct config *config, const char *path, bool *ret_was_set)
{
	TRY(config_load(op, config, path));
	*ret_was_set = !path || *config_value(config, "content.key_file");
	if (*ret_was_set)
		return NULL;

	char *real = realpath(path, NULL);
	if (!real)
		return file_fail(op, "resolve", path);
	struct init_plan plan = {.config_path = arena_printf(&op->arena, "%s", real),
		.user = *config_value(config, "user") ? config_value(config, "user") : "holdfast"};
	plan.folder = arena_printf(&op->arena, "%s", dirname(real));
	free(real);
	TRY(init_add_content_key(op, &plan, !config_is_set(config, "content.accept_plain")));
	puts("Restart the server, and repeat this command to encrypt what it has stored. In a "
	     "cluster, first give every node that file and the same two settings.");
	return NULL;
}

static int encrypt_store(struct ctl *ctl)
{
	struct config *config = server_config_new();
	bool was_set;
	struct error *err =
		add_key_unless_set(&ctl->op, config, config_find(ctl->config_path), &was_set);
	config_free(config);
	if (err)
		return ctl_complain(&ctl->op, err);
	return was_set ? ctl_run_once(ctl) : EXIT_SUCCESS;
}

/* ---- Repairing the rows that a start requires ---- */

/* Replaces a damaged record of the store's state with STORE_RETIRED. Only a store that has been
 * part of a move has that row, so it may have a successor. */
static struct error *repair_state(struct op *op, struct engine *engine, bool *ret_was_damaged)
{
	struct error *err = store_state_get(op, engine, &(struct store_state){0});
	*ret_was_damaged = err && err->kind == ERR_CORRUPT;
	return *ret_was_damaged ? store_state_set(op, engine, &(struct store_state){STORE_RETIRED})
				: err;
}

/* The mark exists only during a restore or a copy. The new mark has a run number but no run id, so
 * it matches no run, and the next restore begins again.
 */
static struct error *repair_mark(struct op *op, struct engine *engine, bool *ret_was_damaged)
{
	bool found;
	struct error *err = restore_mark_get(op, engine, &found, &(struct restore_mark){0});
	*ret_was_damaged = err && err->kind == ERR_CORRUPT;
	return *ret_was_damaged
		       ? restore_mark_set(op, engine, &(struct restore_mark){.run_number = 1})
		       : err;
}

static struct error *repair_rows(struct ctl *ctl, struct engine *engine)
{
	static const struct {
		struct error *(*repair)(
			struct op *op, struct engine *engine, bool *ret_was_damaged);
		const char *row, *outcome;
	} repairs[] = {
		{features_repair, "feature_level", "repaired"},
		{quota_default_repair, "default_quota",
			"unlimited now; set it again with `holdfastctl quota default`"},
		{repair_state, "store_state",
			"retired now; if no other store has replaced this one, run `holdfastctl "
			"store revive --never-served`"},
		{repair_mark, "restore_mark", "incomplete; repeat the restore or the copy"},
	};
	struct op *op = &ctl->op;
	USE_DISK_RESERVE(op);
	json_auto_t *result = json_object();
	struct error *err = NULL;
	for (size_t i = 0; i < ARRAY_SIZE(repairs) && !err; i++) {
		bool was_damaged = false;
		err = repairs[i].repair(op, engine, &was_damaged);
		if (err)
			err = op_wrap(op, err, "repair %s", repairs[i].row);
		else
			json_object_set_new(result, repairs[i].row,
				json_string(was_damaged ? repairs[i].outcome : "intact"));
	}
	ctl_print(ctl, result);
	return err;
}

static int repair(struct ctl *ctl)
{
	struct offline offline;
	struct error *err = offline_open_rows(&ctl->op, ctl->config_path, ctl->data, &offline);
	err = err ? err : repair_rows(ctl, offline.storage.engine);
	struct error *closing = offline_close(&ctl->op, &offline);
	return err || closing ? ctl_complain(&ctl->op, err ? err : closing) : EXIT_SUCCESS;
}

/* clang-format off */
const struct ctl_command ctl_store_commands[] = {
	{"store", "status", "", {"GET /v1/store"},
		"Shows which content stores and keys the mail needs, and how many changes a copy lacks.", ""},
	{"store", "copy", "FILE", {"POST /v1/store/copy"},
		"Copies a running embedded server into the stores that the configuration FILE names, verifies the copy, and catches up with the changes. Repeat it to resume, or to catch up again.",
		"/etc/holdfast/cluster.conf", .run = ctl_copy_store, .done = "Finish with: holdfastctl store switch $1"},
	{"store", "switch", "FILE [--nodes-stopped]", {"POST /v1/store/copy", "POST /v1/store/stop"},
		"Completes the copy: it checks that the server can start and read all mail with the new settings, stops the server, copies the last changes, retires the old store and opens the new one. From PostgreSQL to Cassandra, it stops every node and then copies everything. If it is interrupted, repeat it. --nodes-stopped confirms that the nodes which have not signed off are stopped.",
		"/etc/holdfast/cluster.conf", .run = ctl_copy_store, .done = "The old store is retired. Start the server with the settings of $1 now."},
	{"store", "cancel", "", {"DELETE /v1/store/copy"},
		"Gives up a copy, so that the server stops logging changes for it.",
		"", .done = "Cancelled the copy."},
	{"store", "take-over", "", {"POST /v1/store/take-over"},
		"Makes this store the current one after a rename, a restore, a rollback or a clone. It then removes from the bucket, and continues and prunes the original's backup. Stop every other copy for good first. It releases the queued mail that a copy has inherited; other held mail stays on hold.",
		"", .done = "This store is now the current one."},
	{"store", "revive", "[--never-served]", {0},
		"Lets a retired or frozen store serve again. For a retired one, --never-served confirms that the store that replaced it has never served.",
		"", .run = ctl_revive_store, .done = "The store may serve again."},
	{"store", "encrypt", "", {"POST /v1/store/encrypt"},
		"Turns on encryption at rest. The first time, it creates a key and names it in the configuration. After a restart, it encrypts what the store already has, while mail is served.",
		"", .defaults = CTL_JSON({}), .starts_task = true, .run = encrypt_store},
	{"store", "retire-key", "NAME{retired_key} [--lost{lost}]", {"POST /v1/store/encrypt"},
		"Encrypts everything again with the first key of content.key_file while mail is served, makes a full backup, and says when the key NAME may leave the file. For a key that accept-loss has given up, --lost deletes the rows that cannot be read, such as DKIM keys and queued mail.",
		"2026", .starts_task = true},
	{"store", "move-content", "", {"POST /v1/tasks"},
		"Copies the content of content.fallback_store to content.store, verifies it, and says when the fallback can go.",
		"", .defaults = CTL_JSON({"kind": "move-content"}), .starts_task = true},
	{"store", "empty-fallback", "", {"POST /v1/tasks"},
		"Does the same as move-content, and removes the verified content from the fallback.",
		"", .defaults = CTL_JSON({"kind": "empty-fallback"}), .starts_task = true},
	{"store", "accept-loss", "", {0},
		"Lets the server start without a key or a content store that is lost. If none is, it lets a copy or a move go on without the files that the content folder lacks. It deletes nothing, but the mail that needs them stays unreadable.",
		"", .run = accept_loss},
	{"store", "repair", "", {0},
		"Replaces the damaged rows that keep the server from starting: the feature level, the default quota, and the records of a retired store or an incomplete restore. It changes no intact row. Run it on a stopped node, with the newest release that has used the store.",
		"", .run = repair},
	{0},
};
/* clang-format on */
