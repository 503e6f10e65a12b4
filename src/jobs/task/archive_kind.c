/* Writes an account's mail to a ZIP file, one page of messages in each step. A resumed task reads
 * its progress from the unfinished file, so a node that lacks the file begins again. The task ends
 * only when every folder is written up to its current UIDNEXT, so a message that is moved to
 * another folder meanwhile is not missed. */

#include "jobs/task/archive_kind.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/domain_set.h"
#include "node/disk_room.h"
#include "base/hash_map.h"
#include "format/james_names.h"
#include "jobs/migrate/files/zip_file.h"
#include "jobs/task/task_private.h"
#include "mail/store/content/read_ahead.h"
#include "mail/store/messages/keywords.h"
#include "base/file.h"
#include "base/file_list.h"

#define PAGE_MESSAGES 100

/* The ids of the extra fields that James puts into a ZIP entry. The field EXTRA_TYPE holds an enum
 * entry_type. */
#define EXTRA_SIZE "aj"
#define EXTRA_UID "ak"
#define EXTRA_MESSAGE "al"
#define EXTRA_MAILBOX "am"
#define EXTRA_UIDVALIDITY "an"
#define EXTRA_DATE "ao"
#define EXTRA_FLAGS "ap"
#define EXTRA_TYPE "aq"
enum entry_type { IS_MAILBOX, IS_ANNOTATIONS, IS_ANNOTATION, IS_MESSAGE };

enum { MESSAGES, FAILED };
const char *const task_archive_counts[] = {"messages", "failed", NULL};

static const char *directory;

/* clang-format off */
const struct setting archive_settings[] = {
	{"export.directory", SETTING_TEXT, &directory, .default_value = "",
		.help = "An existing directory for the archives that James's route for exporting mailboxes writes. Empty turns that route off."},
	{},
};
/* clang-format on */

struct archive {
	struct task_run *run;
	struct account_id account;
	struct zip_file zip;
	/* Maps a folder's id, as text, to the next UID to archive. A folder is added once its own
	 * ZIP entry is written. */
	struct hash_map next_uids;
};

struct error *task_archive_check(struct op *op)
{
	if (!directory)
		return op_fail(op, ERR_INVALID, "an export requires the setting export.directory");
	return NULL;
}

bool task_archive_runs_here(const struct task *task)
{
	return directory != NULL;
}

/* ---- Files ---- */

#define UNFINISHED ".part"
/* An empty file with this ending records that a message was left out. Unlike the task's counters,
 * the file survives a crash. */
#define HAS_GAPS ".gaps"
#define WHOLE ".zip"
#define INCOMPLETE ".incomplete.zip"

/* Returns the path prefix that all archive files of this user share. */
static const char *stem_of(struct op *op, struct slice address)
{
	char *user = arena_cstr(&op->arena, slice_range(address, 0, 150));
	for (char *c = user; *c; c++)
		if (*c == '/' || (unsigned char)*c <= ' ' || (unsigned char)*c > '~')
			*c = '_';
	return arena_printf(&op->arena, "%s/mailbox-backup-%s-", directory, user);
}

static const char *path_of(struct op *op, const struct task_run *run, const char *ending)
{
	return arena_printf(&op->arena, "%s%s%s", stem_of(op, run->task->subject),
		uuid_text(&op->arena, run->id), ending);
}

static struct error *create(struct op *op, const char *path, int *ret_fd)
{
	*ret_fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (*ret_fd >= 0)
		return NULL;
	const enum error_kind kind =
		errno == EMFILE || errno == ENFILE ? ERR_UNAVAILABLE : ERR_INVALID;
	return op_fail(op, kind, "no file can be created in export.directory: %m");
}

struct error *task_archive_cancelled(struct op *op, struct task_run *run)
{
	TRY(file_remove_tree(op, path_of(op, run, UNFINISHED)));
	return file_remove_tree(op, path_of(op, run, HAS_GAPS));
}

void task_archive_end(struct task_run *run)
{
	struct archive *archive = run->own;
	if (!archive)
		return;
	if (archive->zip.fd >= 0)
		close(archive->zip.fd);
	hash_map_done(&archive->next_uids);
	free(archive);
	run->own = NULL;
}

static void set_next_uid(struct archive *archive, struct slice folder, uint64_t uid)
{
	hash_map_put(&archive->next_uids, folder, (void *)(uintptr_t)uid);
}

static void note_saved_entry(void *context, struct slice extra)
{
	struct archive *archive = context;
	const struct slice folder = zip_extra_find(extra, EXTRA_MAILBOX);
	const uint64_t uid = zip_number(zip_extra_find(extra, EXTRA_UID));
	if (folder.len)
		set_next_uid(archive, folder, uid + 1);
	archive->run->counts[MESSAGES] += uid != 0;
}

static struct error *begin(struct op *op, struct task_run *run)
{
	struct archive *archive = run->own = HEAP_NEW(struct archive);
	*archive = (struct archive){run, .zip.fd = -1};
	hash_map_init(&archive->next_uids);
	if (run->task->input.len != sizeof(archive->account))
		return op_fail(op, ERR_CORRUPT, "the task's input cannot be decoded");
	LOAD(&archive->account, run->task->input, 0);

	TRY(create(op, path_of(op, run, UNFINISHED), &archive->zip.fd));
	if (flock(archive->zip.fd, LOCK_EX | LOCK_NB) != 0)
		return op_fail(op, ERR_UNAVAILABLE, "the archive cannot be locked: %m");
	run->counts[MESSAGES] = 0;
	TRY(zip_resume(op, &archive->zip, note_saved_entry, archive));

	/* A resumed file without any message is started again, because it may have been cut off
	 * within a folder's annotations. */
	if (!run->counts[MESSAGES]) {
		hash_map_done(&archive->next_uids);
		hash_map_init(&archive->next_uids);
		archive->zip.end = archive->zip.synced = 0;
		if (ftruncate(archive->zip.fd, 0) != 0)
			return file_fail(op, "truncate", "the archive");
	}
	return NULL;
}

static struct error *finish(struct op *op, struct archive *archive)
{
	struct task_run *run = archive->run;
	const bool is_whole = access(path_of(op, run, HAS_GAPS), F_OK) != 0 && errno == ENOENT;
	const char *path = path_of(op, run, is_whole ? WHOLE : INCOMPLETE);
	TRY(zip_finish(op, &archive->zip));
	if (rename(path_of(op, run, UNFINISHED), path) != 0)
		return op_fail(op, ERR_INVALID, "the archive cannot be renamed: %m");
	TRY(file_sync_name(op, path));

	if (!is_whole)
		return op_fail(op, ERR_INVALID,
			"some messages cannot be read; the others are in %s", basename(path));
	task_add_finding(run, slice_from_cstr(basename(path)));
	return NULL;
}

/* ---- The limit for tenants ---- */

#define DOMAIN_ARCHIVES_MAX 100

struct census {
	struct slice stem;
	size_t of_user, of_domain;
};

static void count_archive(struct census *census, struct slice stem)
{
	census->of_user += slice_equal(stem, census->stem);
	census->of_domain += slice_equal(domain_of_name(stem), domain_of_name(census->stem));
}

/* Counts the unfinished tasks first, and then the files. A task that ends between the two reads is
 * then counted by its file. */
struct error *task_archive_check_room(struct op *op, struct engine *engine, struct slice address)
{
	struct census census = {slice_from_cstr(stem_of(op, address))};
	struct task_entry *tasks;
	const char **paths;
	size_t task_count, path_count;
	TRY(task_list(op, engine, &tasks, &task_count));
	for (size_t i = 0; i < task_count; i++) {
		const struct task *task = &tasks[i].task;
		if (slice_equal(task->kind, SLICE("archive")) && !task_has_ended(task))
			count_archive(&census, slice_from_cstr(stem_of(op, task->subject)));
	}

	/* The error becomes ERR_UNAVAILABLE, because the text of an ERR_INVALID is sent to the
	 * tenant, and would reveal the directory's path. */
	TRY(error_reclassify(file_list(op, directory, "", &paths, &path_count), ERR_UNAVAILABLE));
	for (size_t i = 0; i < path_count; i++) {
		static const char *const endings[] = {INCOMPLETE, WHOLE, UNFINISHED};
		const struct slice path = slice_from_cstr(paths[i]);
		size_t k = 0;
		while (k < ARRAY_SIZE(endings) &&
			!slice_ends_with(path, slice_from_cstr(endings[k])))
			k++;
		if (k < ARRAY_SIZE(endings))
			count_archive(&census,
				slice_range(path, 0,
					path.len - MIN_OF(path.len,
							   UUID_TEXT_LENGTH + strlen(endings[k]))));
	}

	if (census.of_user)
		return op_fail(op, ERR_LIMIT,
			"the user already has an archive; ask the operator to remove it");
	if (census.of_domain >= DOMAIN_ARCHIVES_MAX)
		return op_fail(op, ERR_LIMIT,
			"the domain already has %d archives; ask the operator to remove them",
			DOMAIN_ARCHIVES_MAX);
	return NULL;
}

/* ---- Entries ---- */

static struct slice id_text(struct op *op, struct uuid id)
{
	return slice_from_cstr(uuid_text(&op->arena, id));
}

static struct buf extra_of(struct op *op, enum entry_type type)
{
	struct buf extra = buf_in(&op->arena);
	zip_extra_add_number(&extra, EXTRA_TYPE, type);
	return extra;
}

static struct error *add(struct op *op, struct archive *archive, const char *name, struct buf extra,
	struct slice content)
{
	return zip_add(op, &archive->zip,
		&(struct zip_entry){
			slice_from_cstr(name), buf_as_slice(&extra), content, clock_realtime_us()});
}

static struct error *add_folder(struct op *op, struct archive *archive,
	const struct mailbox_status *folder, struct metadata_list notes)
{
	const char *name = arena_cstr(&op->arena, james_swap_separators(&op->arena, folder->path));
	struct buf extra = extra_of(op, IS_MAILBOX);
	zip_extra_add(&extra, EXTRA_MAILBOX, id_text(op, folder->id.uuid));
	zip_extra_add_number(&extra, EXTRA_UIDVALIDITY, folder->uidvalidity);
	TRY(add(op, archive, arena_printf(&op->arena, "%s/", name), extra, SLICE_NONE));
	set_next_uid(archive, id_text(op, folder->id.uuid), 1);

	name = arena_printf(&op->arena, "%s/annotations/", name);
	if (notes.count)
		TRY(add(op, archive, name, extra_of(op, IS_ANNOTATIONS), SLICE_NONE));
	for (size_t i = 0; i < notes.count; i++)
		TRY(add(op, archive,
			arena_printf(
				&op->arena, "%s" SLICE_FMT, name, SLICE_ARG(notes.items[i].name)),
			extra_of(op, IS_ANNOTATION), notes.items[i].value));
	return NULL;
}

/* Returns the message's flags in James's form: separated by %, with the system flags in upper
 * case. */
static struct slice flags_text(
	struct op *op, const struct snapshot *snapshot, const struct message *message)
{
	const struct keyword_names keywords = message_keywords(&op->arena, snapshot, message);
	struct buf text = buf_in(&op->arena);
	for (size_t i = 0; i < MESSAGE_FLAG_COUNT; i++) {
		const struct slice name = message_flag_names[i].name;
		if (!(message->flags & message_flag_names[i].flag))
			continue;
		buf_append_char(&text, '%');
		for (size_t at = 0; at < name.len; at++)
			buf_append_char(&text, ascii_upper(AT(name, at)));
	}
	for (size_t i = 0; i < keywords.count; i++)
		buf_printf(&text, "%%" SLICE_FMT, SLICE_ARG(keywords.names[i]));
	return slice_from(buf_as_slice(&text), 1);
}

static struct error *add_message(struct op *op, struct archive *archive, struct slice folder,
	const struct snapshot *snapshot, const struct message *message)
{
	struct zip_entry entry = {
		id_text(op, message->id.uuid), .time_us = message->internal_date_us};
	TRY(disk_require_room(op, directory, message->size));
	TRY(message_content(op, archive->run->store, message, 0, UINT64_MAX, &entry.content));

	struct buf extra = extra_of(op, IS_MESSAGE);
	zip_extra_add_number(&extra, EXTRA_SIZE, entry.content.len);
	zip_extra_add_number(&extra, EXTRA_UID, message->uid);
	zip_extra_add(&extra, EXTRA_MESSAGE, entry.name);
	zip_extra_add(&extra, EXTRA_MAILBOX, folder);
	zip_extra_add_number(
		&extra, EXTRA_DATE, (uint64_t)((int64_t)message->internal_date_us / 1000));
	zip_extra_add(&extra, EXTRA_FLAGS, flags_text(op, snapshot, message));
	entry.extra = buf_as_slice(&extra);
	return zip_add(op, &archive->zip, &entry);
}

/* Skips an unreadable message, so that the others are still archived. The task fails at its end. */
static struct error *leave_out(
	struct op *op, struct task_run *run, struct slice folder, uint32_t uid, struct error *err)
{
	int fd;
	if (err->kind != ERR_CORRUPT && err->kind != ERR_INVALID)
		return err;
	TRY(create(op, path_of(op, run, HAS_GAPS), &fd));
	close(fd);
	TRY(file_sync(op, directory));

	run->counts[FAILED]++;
	task_add_finding(run, slice_printf(&op->arena, SLICE_FMT ", UID %u: %s", SLICE_ARG(folder),
				      uid, error_chain(&op->arena, err)));
	return NULL;
}

static uint32_t next_uid(
	struct op *op, struct archive *archive, const struct mailbox_status *folder)
{
	return (uint32_t)(uintptr_t)hash_map_find(
		&archive->next_uids, id_text(op, folder->id.uuid));
}

static struct error *add_page(struct op *op, struct archive *archive,
	const struct mailbox_status *folder, const struct snapshot *snapshot)
{
	struct task_run *run = archive->run;
	const struct slice id = id_text(op, folder->id.uuid);
	struct uid_set uids = {.arena = &op->arena};
	uint32_t position = snapshot_lower_bound(snapshot, next_uid(op, archive, folder));
	uint32_t after = folder->uidnext;
	for (size_t n = 0; n < PAGE_MESSAGES && position < snapshot_count(snapshot); n++) {
		after = snapshot_at(snapshot, position++).uid + 1;
		uid_set_add(&uids, after - 1);
	}

	struct message *messages;
	size_t count;
	TRY(mailbox_messages(
		op, run->store, archive->account, folder->id, &uids, &messages, &count));
	READ_AHEAD(ahead, run->store, AHEAD_FOR_JOB);
	read_ahead_add(&ahead, messages, count);
	for (size_t i = 0; i < count; i++) {
		if (run->pace && !run->pace(run->pace_context, 1))
			return op_fail(op, ERR_CANCELLED, "the task is stopping");
		const struct arena_mark mark = arena_mark(&op->arena);
		struct error *err = add_message(op, archive, id, snapshot, &messages[i]);
		if (err)
			TRY(leave_out(op, run, folder->path, messages[i].uid, err));
		run->counts[MESSAGES] += !err;
		set_next_uid(archive, id, messages[i].uid + 1);
		arena_release(&op->arena, mark);
	}
	set_next_uid(archive, id, after);
	return NULL;
}

/* ---- Steps ---- */

static struct error *advance(struct op *op, struct archive *archive, bool *ret_more)
{
	struct mail_store *store = archive->run->store;
	const struct mailbox_status *behind = NULL;
	struct mailbox_list folders;
	struct metadata_list notes;
	TRY(mailbox_list(op, store, archive->account, &folders));
	TRY(mailbox_metadata(op, store, archive->account, &notes));
	for (size_t i = 0; i < folders.count; i++) {
		const struct mailbox_status *folder = &folders.items[i];
		if (!next_uid(op, archive, folder))
			TRY(add_folder(op, archive, folder, metadata_of(&notes, folder->id)));
		if (!behind && next_uid(op, archive, folder) < folder->uidnext)
			behind = folder;
	}
	*ret_more = behind != NULL;
	if (!behind)
		return finish(op, archive);

	struct snapshot *snapshot;
	struct error *err = mailbox_snapshot(op, store, archive->account, behind->id, &snapshot);
	if (!err) {
		err = add_page(op, archive, behind, snapshot);
		snapshot_unref(snapshot);
	}
	/* ERR_NOT_FOUND means that the folder was deleted meanwhile. ERR_CONFLICT makes the runner
	 * repeat the step, which lists the folders again. */
	return err && err->kind == ERR_NOT_FOUND ? error_reclassify(err, ERR_CONFLICT) : err;
}

struct error *task_archive_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct error *err = run->own ? NULL : begin(op, run);
	const bool has_begun = !err;
	*ret_more = true;
	if (has_begun)
		err = advance(op, run->own, ret_more);
	if (!err) {
		/* The cursor is never read. It is set because the runner recognises progress by a
		 * changed cursor. */
		task_set_cursor(run, slice_of(&run->counts[MESSAGES], sizeof(uint64_t)));
		return NULL;
	}

	if (!has_begun || !*ret_more)
		task_archive_end(run);
	if (error_is_outage(err) || err->kind == ERR_CONFLICT || !task_archive_cancelled(op, run))
		return err;
	return op_wrap(op, err, "an unfinished file may be left");
}
