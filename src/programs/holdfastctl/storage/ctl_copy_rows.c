/* A copy needs two configurations, but settings are global. So store copy and store switch load the
 * old settings first, save what the source needs, and load the new settings over them. An embedded
 * source is opened directly only when its server is not running, because a data directory is locked
 * by one process. If both configurations name the same data directory, the target works in a folder
 * inside it. */

#include "programs/holdfastctl/storage/ctl_copy_rows.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "format/text/encoding.h"
#include "jobs/copy/procedure.h"
#include "programs/holdfastctl/ctl_progress.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/storage/ctl_offline.h"
#include "programs/holdfastctl/storage/ctl_retire.h"
#include "programs/holdfastctl/storage/ctl_schema.h"
#include "programs/holdfastctl/storage/ctl_server_check.h"
#include "programs/runtime/all_settings.h"
#include "programs/runtime/app_settings.h"
#include "programs/runtime/content_keys.h"
#include "programs/runtime/privileges.h"
#include "programs/runtime/store_check.h"
#include "storage/blob/blob_by_size.h"
#include "storage/bucket/blob_s3.h"
#include "storage/blob/blob_sealed.h"
#include "base/file.h"
#include "storage/consistency/levels.h"
#include "storage/engine/postgresql/postgresql.h"
#include "storage/engine/sites.h"

/* The source's settings. They are saved here because settings are global, and loading the target's
 * overwrites them. */
struct old_settings {
	struct config *config; /* owns the strings below; NULL for an import */
	const char *user;
	struct rocksdb_limits limits;
	struct postgresql_options postgresql;
	struct blob_sealed_config keys;
	struct blob_s3_config s3;
	bool has_bucket;
};

struct command {
	struct copy copy; /* must be first: the callbacks cast it to this struct */
	struct copy_host host;
	struct ctl *ctl;
	struct ctl_progress line;
	int server_program; /* a descriptor of holdfastd, for a switch; otherwise -1 */

	struct old_settings old;
	const char *directory;      /* the source's data directory */
	struct data_directory data; /* locked while an embedded source is open */

	const char *new_path, *new_directory;
	bool is_in_place; /* `new_directory` is a temporary folder within `directory` */
	struct offline offline;
};

static struct command *command_of(struct copy *copy)
{
	return (struct command *)copy;
}

static void announce(struct copy *copy, const char *stage)
{
	ctl_progress_end(&command_of(copy)->line);
	fprintf(stderr, "%s\n", stage);
}

static void report(void *copy, const char *text)
{
	ctl_progress_end(&command_of(copy)->line);
	fprintf(stderr, "holdfastctl: %s\n", text);
}

static void show_progress(struct copy *copy, const char *text)
{
	ctl_progress_show(&command_of(copy)->line, text);
}

/* ---- The source ---- */

static struct error *open_source_content(struct op *op, struct command *command)
{
	struct copy_end *source = &command->copy.source;
	const char *folder = arena_printf(&op->arena, "%s/" DATA_CONTENT, command->directory);
	struct blob_store *files;
	TRY(content_keys_load_lost(op, source->engine));
	command->old.s3.rows = source->engine;
	if (command->old.has_bucket)
		return blob_s3_open(op, &command->old.s3, &source->content);

	source->content = blob_engine_new(source->engine);
	if (source->engine->is_shared)
		return NULL;
	TRY(blob_file_open(op, folder, 0, &files));
	source->content = blob_by_size_new(source->content, files, 0);
	return NULL;
}

static struct error *open_embedded(struct op *op, struct command *command)
{
	const char *rows = arena_printf(&op->arena, "%s/" DATA_ROWS, command->directory);
	if (access(rows, F_OK) != 0)
		return op_fail(
			op, ERR_NOT_FOUND, "%s has no embedded store: %m", command->directory);

	TRY(data_directory_open(op, command->directory, &command->data));
	if (data_directory_queue_is_restored(op, command->directory))
		return op_fail(op, ERR_INVALID,
			"%s was restored; start and stop its server once, so that the queue is put "
			"on hold",
			command->directory);

	TRY(rocksdb_engine_open(op, rows, &command->old.limits, (struct rocksdb_owner){0},
		&command->copy.source.engine));
	return open_source_content(op, command);
}

static struct error *open_postgresql(struct op *op, struct command *command)
{
	struct copy_end *source = &command->copy.source;
	bool has_lost;
	TRY(schema_open_postgresql(op, &command->old.postgresql, &source->engine));
	TRY(postgresql_recovery_step_is_due(op, source->engine, POSTGRESQL_RENEW, &has_lost));
	if (has_lost)
		return op_fail(op, ERR_INVALID,
			"after a failover or restore, a node must start and renew UIDVALIDITY "
			"first");
	return open_source_content(op, command);
}

static struct error *ask_server(
	struct op *op, struct copy *copy, struct copy_message *inout_message)
{
	AUTO_REPLY(reply);
	struct buf encoded = buf_in(&op->arena);
	base64_encode(&encoded, row_encode_in(&op->arena, &copy_message_row, inout_message));
	json_auto_t *body = json_pack("{s:s%}", "request", encoded.ptr, encoded.len);
	TRY(ctl_request(
		op, command_of(copy)->ctl->socket_path, "POST", "v1/store/copy", body, &reply));
	if (ctl_fault(&reply))
		return op_fail(op, reply.status == 503 ? ERR_UNAVAILABLE : ERR_CONFLICT, "%s",
			ctl_fault(&reply));
	return row_decode(op, &copy_message_row, reply.text, inout_message);
}

static struct error *stop_server(struct op *op, struct copy *copy)
{
	struct command *command = command_of(copy);
	ctl_progress_end(&command->line);
	TRY(ctl_stop_server(command->ctl, command->directory));
	copy->has_stopped = true;
	return open_embedded(op, command);
}

/* ---- The target ---- */

static struct error *empty_target(struct op *op, struct copy *copy)
{
	struct storage *target = &command_of(copy)->offline.storage;
	TRY(offline_empty(op, target, 0));
	if (!target->postgresql)
		return NULL;
	TRY(postgresql_end_recovery_step(op, target->engine, POSTGRESQL_RENEW));
	return postgresql_end_recovery_step(op, target->engine, POSTGRESQL_HOLD_QUEUE);
}

static struct error *check_start(struct op *op, struct copy *copy)
{
	struct storage *target = &command_of(copy)->offline.storage;
	TRY(copy->has_record ? store_check_accept(op, target)
			     : store_needs_forget(op, target->engine));
	target->is_checked = false;
	TRY(store_check_strictly(op, target));
	return target->postgresql ? postgresql_check_durability(op, target->engine) : NULL;
}

static struct error *open_target(struct op *op, struct command *command)
{
	struct copy *copy = &command->copy;
	struct storage *target = &command->offline.storage;
	struct store_state state;
	TRY(offline_open_unchecked(
		op, command->new_path, command->new_directory, true, &command->offline));
	if (sites_are_several(target->engine->sites) || levels_are_pop3_only())
		return op_fail(op, ERR_INVALID,
			"the target must have one data centre and no pop3-multi-dc preset; add "
			"other data centres after the switch");
	if (target->content.was_unavailable)
		return op_fail(op, ERR_UNAVAILABLE, "the new object store does not answer");
	TRY(store_state_get(op, target->engine, &state));
	TRY(store_require_live(op, &state));

	copy->target = (struct copy_end){target->engine, target->content.primary};
	copy->mails = target->mails;
	copy->stored = target->content.stored;
	copy->owner = target->content.owner;
	copy->provided = store_check_provided(op, target);
	return target->postgresql ? postgresql_recovery_step_is_due(op, target->engine,
					    POSTGRESQL_RENEW, &copy->has_lost_commits)
				  : NULL;
}

/* ---- Settings ---- */

static struct error *load_old_settings(struct op *op, struct command *command)
{
	struct old_settings *old = &command->old;
	const char *setting;
	old->config = server_config_new();
	TRY(config_load(op, old->config, config_find(command->ctl->config_path)));
	command->directory = command->ctl->data ? command->ctl->data : app_config.data;
	old->user = app_config.user ? app_config.user : "";
	old->limits = rocksdb_limits;
	old->keys = blob_sealed_config;
	old->keys.keyring = NULL;
	old->s3 = blob_s3_config;
	old->has_bucket = strcmp(config_value(old->config, "content.store"), "s3") == 0;

	command->copy.is_logged = strcmp(storage_engine_name(), "rocksdb") == 0;
	if (command->copy.is_logged)
		return NULL;
	if (strcmp(storage_engine_name(), "cassandra") == 0)
		return op_fail(op, ERR_INVALID,
			"leaving Cassandra takes `holdfastctl backup final` and a restore");
	if (command->copy.goal != COPY_SWITCH)
		return op_fail(op, ERR_INVALID,
			"PostgreSQL cannot be copied while it serves; `holdfastctl store switch` "
			"stops the nodes and copies it");
	return postgresql_read_settings(op, &old->postgresql, &setting);
}

static bool is_same_directory(const char *first, const char *second)
{
	struct stat a, b;
	return stat(first, &a) == 0 && stat(second, &b) == 0 && a.st_dev == b.st_dev &&
	       a.st_ino == b.st_ino;
}

static bool is_from_postgresql(const struct copy *copy)
{
	return !copy->is_logged && copy->goal != COPY_IMPORT;
}

/* Checks the new settings, and prepares their data directory while the process is still root. */
static struct error *take_new_settings(struct op *op, struct command *command)
{
	const bool is_import = command->copy.goal == COPY_IMPORT;
	const bool needs_cassandra = is_from_postgresql(&command->copy);
	if (needs_cassandra ? strcmp(storage_engine_name(), "cassandra") != 0
			    : strcmp(storage_engine_name(), "rocksdb") == 0)
		return op_fail(op, ERR_INVALID, "the new settings need engine.kind: %s",
			needs_cassandra ? "cassandra, because the current ones have postgresql"
					: "postgresql or cassandra");
	if (!is_import && strcmp(command->old.user, app_config.user ? app_config.user : "") != 0)
		return op_fail(op, ERR_INVALID, "the new settings must keep the setting user");
	if (is_import)
		command->old.limits = rocksdb_limits;

	const char *directory =
		is_import && command->ctl->data ? command->ctl->data : app_config.data;
	command->is_in_place = is_same_directory(directory, command->directory);
	command->new_directory = arena_printf(
		&op->arena, command->is_in_place ? "%s/" COPY_FOLDER : "%s", directory);
	if (ctl_server_is_running(op, command->new_directory))
		return op_fail(op, ERR_INVALID,
			"%s is in use by a node or another copy; stop that first",
			command->new_directory);
	if (command->is_in_place && access(command->new_directory, F_OK) != 0)
		return NULL;
	return offline_hand_over(op, command->new_directory,
		is_import && app_config.user ? 0 : privileges_owner(command->directory));
}

static struct error *load_new_settings(struct op *op, struct command *command)
{
	struct config *config = server_config_new();
	struct error *err = config_load(op, config, config_find(command->new_path));
	err = err ? err : take_new_settings(op, command);
	config_free(config);
	return err;
}

/* ---- The commands ---- */

/* Opens both stores and runs the copy. It does so as the server's user, which proves that the
 * server can read the same files. */
static struct error *open_and_run(struct op *op, struct command *command)
{
	struct copy *copy = &command->copy;
	if (copy->goal != COPY_IMPORT)
		TRY(load_old_settings(op, command));
	TRY(load_new_settings(op, command));
	if (copy->goal == COPY_SWITCH)
		TRY(server_program_open(op, &command->server_program));

	TRY(privileges_lend_to_owner(op, privileges_owner(command->directory)
						 ? command->directory
						 : command->new_directory));
	if (copy->goal == COPY_IMPORT)
		privileges_keep_file_access();
	if (copy->goal == COPY_SWITCH)
		TRY(server_program_check(op, command->server_program, command->new_path));

	if (is_from_postgresql(copy))
		TRY(open_postgresql(op, command));
	TRY(open_target(op, command));
	if (!copy->source.engine &&
		(copy->goal == COPY_IMPORT || !ctl_server_is_running(op, command->directory)))
		TRY(open_embedded(op, command));
	TRY(blob_sealed_open(op, command->old.config ? &command->old.keys : &blob_sealed_config,
		NULL, &copy->source_keys));
	return copy_run(op, copy);
}

static struct error *run(struct op *op, struct command *command)
{
	struct copy *copy = &command->copy;
	command->host = (struct copy_host){ask_server, stop_server, empty_target, check_start,
		store_check_explain, announce, report,
		isatty(STDERR_FILENO) ? show_progress : NULL};
	copy->host = &command->host;
	command->server_program = command->data.lock = command->offline.data.lock = -1;
	struct error *err = open_and_run(op, command);

	ctl_progress_end(&command->line);
	blob_store_close(copy->source_keys);
	blob_store_close(copy->source.content);
	engine_close(copy->source.engine);
	data_directory_close(&command->data);
	if (command->server_program >= 0)
		close(command->server_program);
	struct error *closing = offline_close(op, &command->offline);
	privileges_take_back();
	config_free(command->old.config);
	TRY(err ? err : closing);
	if (command->is_in_place)
		return copy->goal == COPY_CATCH_UP ? NULL
						   : file_remove_tree(op, command->new_directory);

	/* The new directory's files are given to its owner, because the copy has run as the owner
	 * of the source, who may be another user. */
	const uid_t owner = privileges_owner(command->new_directory);
	return privileges_give_to(op, owner, command->new_directory);
}

static struct error *fail_if_lost(const struct command *command)
{
	const struct copy *copy = &command->copy;
	return copy->lost ? op_fail(&command->ctl->op, ERR_CORRUPT,
				    "the copy lacks %llu content objects that mail needs, because "
				    "the old store cannot serve them; they are named above. The "
				    "rest is copied%s",
				    (unsigned long long)copy->lost,
				    copy->goal == COPY_SWITCH
					    ? ", and the old store is retired, so start the server "
					      "with the new settings now"
					    : "")
			  : NULL;
}

struct error *ctl_import_store(struct ctl *ctl)
{
	struct command command = {.copy.goal = COPY_IMPORT,
		.ctl = ctl,
		.directory = ctl->arguments[0],
		.new_path = ctl->config_path};
	TRY(run(&ctl->op, &command));

	printf("copied %llu rows and %llu content objects\n",
		(unsigned long long)command.copy.written.rows,
		(unsigned long long)command.copy.written.contents);
	report(&command,
		"the old store is not retired, so the copy's queue is on hold and it makes no "
		"backups. If the copy is to replace the old store, never start that again, and run "
		"`holdfastctl queue release --all` and `holdfastctl store take-over`");
	if (command.copy.may_share_bucket)
		report(&command,
			"the copy shares the old store's bucket, and removes nothing from it until "
			"that take-over. Never take over while the old store may serve: the copy "
			"would delete its mail");
	return fail_if_lost(&command);
}

int ctl_copy_store(struct ctl *ctl)
{
	struct command command = {.ctl = ctl, .new_path = ctl->arguments[0]};
	struct copy *copy = &command.copy;
	copy->goal = strcmp(ctl->command->verb, "switch") == 0 ? COPY_SWITCH : COPY_CATCH_UP;
	copy->freeze.are_nodes_stopped = ctl_has(ctl, "--nodes-stopped");
	struct error *err = run(&ctl->op, &command);
	if (err) {
		const int code = ctl_complain(&ctl->op, err);
		if (copy->has_stopped)
			report(copy,
				copy->is_logged && copy->state.stage == STORE_LIVE
					? "the old server is stopped, and has lost nothing; start "
					  "it again, or repeat this command"
					: "the old store has lost nothing, but does not serve; "
					  "repeat this command, or run `holdfastctl store revive`");
		return code;
	}

	if (copy->was_switched) {
		json_auto_t *repeated = json_pack("{s:b}", "already_switched", true);
		report(copy, "already switched: the new store is the old one's finished copy");
		ctl_print(ctl, repeated);
		return EXIT_SUCCESS;
	}

	json_auto_t *result =
		json_pack("{s:I, s:I, s:I, s:I}", "verified_rows", (json_int_t)copy->verified.rows,
			"verified_objects", (json_int_t)copy->verified.contents, "changed_rows",
			(json_int_t)copy->changed.rows, "lost_objects", (json_int_t)copy->lost);
	ctl_print(ctl, result);
	if (copy->lost) {
		ctl_complain(&ctl->op, fail_if_lost(&command));
		return EXIT_FAILURE;
	}
	if (copy->goal == COPY_CATCH_UP && ctl_is_interactive(ctl))
		puts("The copy is verified.");
	return EXIT_SUCCESS;
}
