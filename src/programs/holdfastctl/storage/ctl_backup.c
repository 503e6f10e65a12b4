/* The commands for checkpoint backups of an embedded store. The server only creates the checkpoint;
 * this process copies its files, so it must be able to read the data directory. A checkpoint
 * expires unless it is renewed, so the copy renews it as it goes. The checkpoint is deleted
 * afterwards, also after a failure or an interruption. Listing, verifying, removing and restoring
 * work on the backup folder, and need no running server. */

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/time_text.h"
#include "programs/holdfastctl/ctl_progress.h"
#include "node/disk_room.h"
#include "programs/holdfastctl/help.h"
#include "programs/holdfastctl/storage/ctl_restore.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/runtime/data_directory.h"
#include "base/clock.h"

#define RENEW_EVERY_NS (20 * NS_PER_S)

struct backup_call {
	struct op *op;
	const char *socket_path;
	const char *config_path;
	bool wants_json;
	bool is_full;
	bool keeps_uidvalidity;
	char **words; /* the arguments after the verb */
	int word_count;
};

/* ---- Progress ---- */

static volatile sig_atomic_t is_told_to_stop;

static void stop(int signal_number)
{
	is_told_to_stop = 1;
}

/* Ctrl-C must not leave a checkpoint on the server. */
static void catch_signals(void)
{
	const struct sigaction action = {.sa_handler = stop};
	sigaction(SIGINT, &action, NULL);
	sigaction(SIGTERM, &action, NULL);
}

struct progress {
	const struct backup_call *call;
	const char *checkpoint; /* the checkpoint to renew; NULL: none */
	uint64_t bytes;
	const char *folder; /* the checkpoint's destination directory */
	uint64_t renew_ns;
	struct ctl_progress line;
};

static struct error *ask(struct op *op, const struct backup_call *call, const char *method,
	const char *path, json_t **ret_json)
{
	struct ctl_reply reply = {0};
	TRY(ctl_request(op, call->socket_path, method, path, NULL, &reply));
	const char *fault = ctl_fault(&reply);
	struct error *err = fault ? op_fail(op, ERR_UNAVAILABLE, "%s", fault) : NULL;
	if (err)
		json_decref(reply.json);
	else
		*ret_json = reply.json;
	return err;
}

static struct error *renew(struct op *op, void *context)
{
	struct progress *progress = context;
	json_t *json = NULL;
	struct error *err = ask(op, progress->call, "POST",
		arena_printf(&op->arena, "v1/checkpoints/%s/renew", progress->checkpoint), &json);
	json_decref(json);
	if (err)
		return op_wrap(op, err, "the checkpoint has expired on the server");
	progress->renew_ns = clock_monotonic_ns() + RENEW_EVERY_NS;
	return NULL;
}

static struct error *tick(struct op *op, void *context, uint64_t bytes)
{
	struct progress *progress = context;
	uint64_t now_ns = clock_monotonic_ns();
	progress->bytes += bytes;
	if (is_told_to_stop)
		return op_fail(op, ERR_CANCELLED, "interrupted");
	if (progress->folder)
		TRY(disk_require_room(op, progress->folder, bytes));
	ctl_progress_report(&progress->line, progress->bytes / MIB(1), "MiB");
	return progress->checkpoint && now_ns >= progress->renew_ns ? renew(op, progress) : NULL;
}

/* ---- Output ---- */

/* Takes ownership of `json`. */
static void print(const struct backup_call *call, json_t *json)
{
	if (call->wants_json)
		ctl_print_json(json);
	else
		ctl_print_fields(json);
	json_decref(json);
}

static json_t *manifest_json(const struct backup_manifest *manifest)
{
	return json_pack("{s:s, s:I, s:s, s:s, s:I, s:I, s:I, s:I}", "backup", manifest->id,
		"taken_us", (json_int_t)manifest->taken_us, "version", manifest->version,
		"content_store", manifest->content_store, "files", (json_int_t)manifest->count,
		"bytes", (json_int_t)manifest->bytes, "copied_files",
		(json_int_t)manifest->copied_files, "copied_bytes",
		(json_int_t)manifest->copied_bytes);
}

/* ---- Taking a backup ---- */

/* A backup's id is its time in UTC, to the microsecond, so ids sort chronologically. */
static const char *id_of(struct arena *arena, uint64_t taken_us)
{
	const char *text = time_text_utc(arena, "%Y%m%dT%H%M%S", (int64_t)(taken_us / US_PER_S));
	return arena_printf(arena, "%s.%06uZ", text, (unsigned)(taken_us % US_PER_S));
}

static const char *text_of(struct op *op, const json_t *json, const char *name)
{
	const char *text = json_string_value(json_object_get(json, name));
	return text ? arena_printf(&op->arena, "%s", text) : NULL;
}

static struct error *copy_checkpoint(struct op *op, const struct backup_call *call,
	const struct backup_folder *folder, const json_t *point,
	struct backup_manifest *ret_manifest)
{
	struct progress progress = {.call = call,
		.folder = folder->path,
		.checkpoint = text_of(op, point, "id"),
		.renew_ns = clock_monotonic_ns() + RENEW_EVERY_NS};
	/* A final renewal confirms that the checkpoint never expired, so no content was collected
	 * during the copy. */
	const struct file_watch watch = {.tick = tick, .confirm = renew, .context = &progress};
	const struct backup_tree sources[] = {
		{.folder = text_of(op, point, "folder"), .prefix = ""},
		{.folder = text_of(op, point, "content"), .prefix = DATA_CONTENT}};
	uint64_t taken_us = (uint64_t)json_integer_value(json_object_get(point, "taken_us"));
	*ret_manifest = (struct backup_manifest){.id = id_of(&op->arena, taken_us),
		.taken_us = taken_us,
		.version = text_of(op, point, "version"),
		.content_store = text_of(op, point, "content_store")};
	if (!progress.checkpoint || !sources[0].folder || !ret_manifest->version ||
		!ret_manifest->content_store)
		return op_fail(op, ERR_UNAVAILABLE, "cannot parse the server's response");
	disk_room_init(sources[0].folder, (uint64_t)ctl_number_of(point, "keep_free_bytes"));
	struct error *err = backup_take(op, folder, sources, sources[1].folder ? 2 : 1,
		call->is_full, &watch, ret_manifest);
	ctl_progress_end(&progress.line);
	const struct error *left =
		err && err->kind == ERR_LIMIT ? backup_remove_unused(op, folder) : NULL;
	if (left)
		ctl_complain(op, left);
	return err;
}

/* Tells the server of the finished backup, for its metric. A failure is only printed, because the
 * backup itself is good. */
static void report_saved(struct op *op, const struct backup_call *call, const char *id)
{
	json_t *json = NULL;
	struct error *err = ask(
		op, call, "POST", arena_printf(&op->arena, "v1/checkpoints/%s/saved", id), &json);
	json_decref(json);
	if (err)
		fprintf(stderr, "holdfastctl: the time of the backup was not recorded: %s\n",
			error_chain(&op->arena, err));
}

static struct error *take(
	struct op *op, const struct backup_call *call, struct backup_manifest *ret_manifest)
{
	struct backup_folder folder;
	json_t *point = NULL;
	json_t *gone = NULL;
	TRY(backup_folder_open(op, call->words[0], BACKUP_WRITES, &folder));
	struct error *err = ask(op, call, "POST", "v1/checkpoints", &point);
	if (!err) {
		const char *id = text_of(op, point, "id");
		err = copy_checkpoint(op, call, &folder, point, ret_manifest);
		if (!err && id)
			report_saved(op, call, id);
		/* If this fails, the server deletes the checkpoint when it expires. */
		struct error *left = ask(op, call, "DELETE",
			arena_printf(&op->arena, "v1/checkpoints/%s", id ? id : ""), &gone);
		if (left)
			fprintf(stderr, "holdfastctl: the checkpoint was not deleted: %s\n",
				error_chain(&op->arena, left));
	}
	json_decref(gone);
	json_decref(point);
	backup_folder_close(&folder);
	return err;
}

static int take_backup(struct backup_call *call)
{
	struct backup_manifest manifest = {0};
	catch_signals();
	struct error *err = take(call->op, call, &manifest);
	if (err)
		return ctl_complain(call->op, err);
	print(call, manifest_json(&manifest));
	return EXIT_SUCCESS;
}

/* ---- Listing a backup folder ---- */

static const struct ctl_column columns[] = {{"BACKUP", "backup", CTL_TEXT},
	{"TAKEN", "taken_us", CTL_DATE}, {"VERSION", "version", CTL_TEXT},
	{"CONTENT", "content_store", CTL_TEXT}, {"FILES", "files", CTL_NUMBER},
	{"SIZE", "bytes", CTL_SIZE}, {"OF IT NEW", "copied_bytes", CTL_SIZE}, {0}};

static struct error *list_to(
	struct op *op, const struct backup_folder *folder, json_t *list, bool *ret_damaged)
{
	const char **ids;
	size_t count;
	TRY(backup_folder_list(op, folder, &ids, &count));
	for (size_t i = 0; i < count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct backup_manifest manifest;
		struct error *err = backup_folder_manifest(op, folder, ids[i], &manifest);
		if (err && err->kind != ERR_CORRUPT)
			return err;
		if (err)
			fprintf(stderr, "holdfastctl: %s\n", error_chain(&op->arena, err));
		else
			json_array_append_new(list, manifest_json(&manifest));
		*ret_damaged = *ret_damaged || err;
		arena_release(&op->arena, mark);
	}
	return NULL;
}

static int list(struct backup_call *call, const struct backup_folder *folder)
{
	bool is_damaged = false;
	json_t *backups = json_array();
	struct error *err = list_to(call->op, folder, backups, &is_damaged);
	if (!err && call->wants_json) {
		json_t *answer = json_pack("{s:O}", "backups", backups);
		ctl_print_json(answer);
		json_decref(answer);
	} else if (!err) {
		ctl_print_table(backups, columns);
	}
	json_decref(backups);
	if (err)
		return ctl_complain(call->op, err);
	return is_damaged ? EXIT_FAILURE : EXIT_SUCCESS;
}

static void tell_fault(const char *fault)
{
	fprintf(stderr, "holdfastctl: %s\n", fault);
}

static int verify(struct backup_call *call, const struct backup_folder *folder)
{
	struct backup_verdict verdict;
	const char *id = call->word_count > 1 ? call->words[1] : NULL;
	struct error *err = backup_verify(call->op, folder, id, tell_fault, &verdict);
	if (err)
		return ctl_complain(call->op, err);
	print(call, json_pack("{s:I, s:I, s:I, s:I, s:I}", "backups", (json_int_t)verdict.backups,
			    "files", (json_int_t)verdict.files, "bytes", (json_int_t)verdict.bytes,
			    "damaged", (json_int_t)verdict.damaged, "missing",
			    (json_int_t)verdict.missing));
	return verdict.damaged || verdict.missing ? EXIT_FAILURE : EXIT_SUCCESS;
}

static int remove_one(struct backup_call *call, const struct backup_folder *folder)
{
	uint64_t bytes;
	struct error *err = backup_remove(call->op, folder, call->words[1], &bytes);
	if (err)
		return ctl_complain(call->op, err);
	print(call, json_pack("{s:I}", "freed_bytes", (json_int_t)bytes));
	return EXIT_SUCCESS;
}

static int restore(struct backup_call *call, const struct backup_folder *folder)
{
	struct progress progress = {.call = call};
	const struct file_watch watch = {.tick = tick, .context = &progress};
	json_t *told = NULL;
	catch_signals();
	const struct restore_request request = {.config_path = call->config_path,
		.folder = folder,
		.id = call->word_count > 2 ? call->words[2] : NULL,
		.directory = call->words[1],
		.keeps_uidvalidity = call->keeps_uidvalidity};
	struct error *err = ctl_restore(call->op, &request, &watch, &told);
	ctl_progress_end(&progress.line);
	if (told)
		print(call, told);
	return err ? ctl_complain(call->op, err) : EXIT_SUCCESS;
}

static int with_folder(struct backup_call *call, enum backup_use use,
	int (*work)(struct backup_call *call, const struct backup_folder *folder))
{
	struct backup_folder folder;
	struct error *err = backup_folder_open(call->op, call->words[0], use, &folder);
	if (err)
		return ctl_complain(call->op, err);
	int code = work(call, &folder);
	backup_folder_close(&folder);
	return code;
}

static int run(struct ctl *ctl)
{
	const char *verb = ctl->command->verb;
	struct backup_call call = {.op = &ctl->op,
		.socket_path = ctl->socket_path,
		.config_path = ctl->config_path,
		.wants_json = ctl->wants_json,
		.is_full = ctl_has(ctl, "--full"),
		.keeps_uidvalidity = ctl_has(ctl, "--keep-uidvalidity"),
		.words = ctl->arguments,
		.word_count = ctl->argument_count};
	if (strcmp(ctl->command->group, "restore") == 0)
		return with_folder(&call, BACKUP_READS, restore);
	if (strcmp(verb, "list") == 0)
		return with_folder(&call, BACKUP_READS, list);
	if (strcmp(verb, "verify") == 0)
		return with_folder(&call, BACKUP_READS, verify);
	if (strcmp(verb, "remove") == 0)
		return with_folder(&call, BACKUP_WRITES, remove_one);
	/* A word that is neither a path nor an existing folder may be a mistyped verb. It is
	 * refused only on a terminal, because scripts have always been able to name a new folder in
	 * that way. */
	if (!strchr(call.words[0], '/') && access(call.words[0], F_OK) != 0) {
		help_suggest_verb("backup", call.words[0]);
		if (ctl_is_interactive(ctl))
			return ctl_refuse(ctl,
				"that is no command; write a new folder as a path, such as ./NAME");
	}
	return take_backup(&call);
}

/* clang-format off */
const struct ctl_command ctl_backup_commands[] = {
	{"backup", "", "FOLDER [--full]",
		{"POST /v1/checkpoints", "POST /v1/checkpoints/{checkpoint}/renew", "POST /v1/checkpoints/{checkpoint}/saved", "DELETE /v1/checkpoints/{checkpoint}"},
		"Copies a checkpoint of a running embedded server to FOLDER. Files already there are not copied again unless --full is given.",
		"/srv/backup/holdfast", .run = run, .done = "Wrote a backup to $1."},
	{"backup", "list", "FOLDER", {0},
		"Lists the complete checkpoint backups in FOLDER.",
		"/srv/backup/holdfast", .run = run},
	{"backup", "verify", "FOLDER [BACKUP]", {0},
		"Verifies every checksum of the checkpoint backups in FOLDER. Exits with 1 if anything is damaged or missing.",
		"/srv/backup/holdfast", .run = run},
	{"backup", "remove", "FOLDER BACKUP", {0},
		"Deletes a backup and the files that no other backup needs.",
		"/srv/backup/holdfast BACKUP", .run = run, .done = "Deleted the backup $2."},
	{"restore", "", "FOLDER DIRECTORY [BACKUP] [--keep-uidvalidity]", {0},
		"Does the same with a checkpoint backup from FOLDER, into an empty DIRECTORY.",
		"/srv/backup/holdfast /var/lib/holdfast", .run = run, .done = "Restored the backup into $2."},
	{0},
};
/* clang-format on */
