/* Reads a Maildir tree in any of its layouts: Maildir++ (".Work.2019"), nested directories
 * ("Work/2019": Dovecot's LAYOUT=fs, mbsync's Verbatim) and mbsync's Legacy ("Work/.2019"). */

#include <stdlib.h>

#include "jobs/migrate/files/courier_keywords.h"
#include "jobs/migrate/files/file_source.h"
#include "jobs/migrate/files/files.h"
#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/files/folder_names.h"
#include "jobs/migrate/files/maildir_keywords.h"
#include "jobs/migrate/files/unpack.h"
#include "jobs/migrate/files/dovecot_uidlist.h"

struct walk {
	const struct file_source *source;
	const struct file_visitor *visitor;
};

static void skip(const struct walk *walk, const char *what, const char *why)
{
	walk->visitor->skipped(walk->visitor->context, what, why);
}

/* ---- One folder ---- */

struct folder {
	const char *directory;
	const char *destination;
	struct maildir_keywords dovecot;
	struct hash_map courier;
	bool has_unnamed_letter;
	struct uidlist uidlist; /* empty unless UIDs are kept */
};

static struct uidlist_entry uid_of(const struct folder *folder, const struct file_entry *file)
{
	const struct uidlist_entry *entry = hash_map_find(
		&folder->uidlist.entries, maildir_name_parse(slice_from_cstr(file->name)).unique);
	return entry ? *entry : (struct uidlist_entry){0};
}

static struct slice flags_of(struct arena *arena, struct folder *folder, struct maildir_name name)
{
	struct buf flags = buf_in(arena);
	struct slice keyword;
	for (size_t i = 0; i < MAILDIR_LETTER_COUNT; i++)
		if (slice_find_char(name.flags, maildir_letters[i].letter) < name.flags.len)
			flag_list_add(&flags, maildir_letters[i].name);
	for (size_t i = 0; i < MAILDIR_KEYWORDS_MAX; i++) {
		if (slice_find_char(name.flags, (char)('a' + i)) == name.flags.len)
			continue;
		folder->has_unnamed_letter |= !folder->dovecot.names[i].len;
		if (keyword_is_valid(folder->dovecot.names[i]))
			flag_list_add(&flags, folder->dovecot.names[i]);
	}
	const struct slice *courier = hash_map_find(&folder->courier, name.unique);
	for (struct slice rest = courier ? *courier : SLICE_NONE; flag_list_next(&rest, &keyword);)
		flag_list_add(&flags, keyword);
	return buf_as_slice(&flags);
}

/* Dovecot records the size before compression as ",S=1234". Only this reveals an LZ4 file that was
 * cut between two chunks. Some tools record the compressed size there, which is smaller. */
static struct error *check_size(struct op *op, struct slice unique, struct slice plain)
{
	uint64_t size;
	struct slice field = slice_from(unique, slice_find(unique, SLICE(",S=")) + 3);
	if (slice_parse_u64(slice_range(field, 0, slice_find_char(field, ',')), &size) &&
		size > plain.len && plain.len % KIB(64) == 0)
		return op_fail(op, ERR_INVALID, "skipped: the compressed data is truncated");
	return NULL;
}

static struct error *read_message(struct op *op, const struct walk *walk, struct folder *folder,
	const struct file_entry *file)
{
	struct slice bytes;
	struct slice plain;
	struct buf scratch = buf_heap();
	struct error *err = NULL;
	struct maildir_name name = maildir_name_parse(slice_from_cstr(file->name));
	const struct error *unread = file_map(op, file->path, &bytes);
	if (!unread)
		unread = unpack(op, bytes, UNPACKED_MESSAGE_MAX, &scratch, &plain);
	if (!unread && scratch.len)
		unread = check_size(op, name.unique, plain);
	if (unread) {
		skip(walk, file->path, unread->message);
	} else {
		struct uidlist_entry kept = uid_of(folder, file);
		if (kept.uid && !kept.uidl.len)
			(void)uidl_expand(&op->arena, slice_from_cstr(walk->source->uidl_format),
				folder->uidlist.uidvalidity, kept.uid, name.unique, &kept.uidl);
		const struct file_message message = {.where = file->path,
			.uid = kept.uid,
			.uidl = kept.uidl,
			.name = name.unique,
			.folder = folder->destination,
			.content = lines_with_crlf(&op->arena, plain),
			.flags = flags_of(&op->arena, folder, name),
			.received_us = file->mtime_us};
		err = walk->visitor->message(op, walk->visitor->context, &message);
	}
	buf_done(&scratch);
	file_unmap(bytes);
	return err;
}

/* Files with a UID come first, in UID order. The other files follow, oldest first. */
static int compare_files(const void *left, const void *right, void *folder)
{
	const struct file_entry *a = left;
	const struct file_entry *b = right;
	uint32_t a_rank = uid_of(folder, a).uid - 1, b_rank = uid_of(folder, b).uid - 1;
	if (a_rank != b_rank)
		return a_rank < b_rank ? -1 : 1;
	if (a->mtime_us != b->mtime_us)
		return a->mtime_us < b->mtime_us ? -1 : 1;
	return strcmp(a->name, b->name);
}

/* True if `name` is the cur, new or tmp of a folder, and not a subfolder that is called so. */
static bool is_part(struct op *op, const char *directory, const char *name)
{
	return (strcmp(name, "cur") == 0 || strcmp(name, "new") == 0 || strcmp(name, "tmp") == 0) &&
	       file_is_directory(op, directory, name) &&
	       !file_is_directory(op, directory, arena_printf(&op->arena, "%s/cur", name));
}

static bool is_folder(struct op *op, const char *directory)
{
	return is_part(op, directory, "cur") || is_part(op, directory, "new");
}

static struct error *list_folder(
	struct op *op, const struct walk *walk, struct folder *folder, struct file_list *files)
{
	/* A client moves files from new to cur, so listing new first misses no file. */
	static const char *const parts[] = {"new", "cur"};
	for (size_t i = 0; i < ARRAY_SIZE(parts); i++)
		if (is_part(op, folder->directory, parts[i]))
			TRY(file_list_add(op,
				arena_printf(&op->arena, "%s/%s", folder->directory, parts[i]),
				files));
	/* The keywords are read after the listing, because Dovecot names a letter before it gives
	 * the letter to a file. */
	TRY(maildir_keywords_read(op, folder->directory, &folder->dovecot));
	TRY(courier_keywords_read(op, folder->directory, &folder->courier));
	for (size_t i = 0; i < MAILDIR_KEYWORDS_MAX; i++) {
		struct slice name = folder->dovecot.names[i];
		if (name.len && !keyword_is_valid(name))
			skip(walk,
				arena_printf(&op->arena, "%s: " SLICE_FMT, folder->directory,
					SLICE_ARG(name)),
				"not a valid keyword; messages are imported without it");
	}
	return NULL;
}

static void read_uidlist(
	struct op *op, const struct walk *walk, struct folder *folder, bool has_files)
{
	struct slice text;
	struct error *err = file_read_text(op, folder->directory, UIDLIST_FILE, UIDLIST_MAX, &text);
	if (!err && !text.ptr && has_files)
		err = op_fail(op, ERR_NOT_FOUND, "there is no " UIDLIST_FILE);
	if (!err && text.ptr)
		err = uidlist_parse(op, text, &folder->uidlist);
	if (!err)
		return;
	skip(walk, folder->directory,
		arena_printf(&op->arena, "its UIDs are not kept: %s", err->message));
	hash_map_done(&folder->uidlist.entries);
	hash_map_init(&folder->uidlist.entries);
	folder->uidlist.uidvalidity = 0;
}

static struct error *tell_uids(
	struct op *op, const struct walk *walk, const struct folder *folder, bool is_complete)
{
	const struct file_visitor *visitor = walk->visitor;
	if (!visitor->uids || !folder->uidlist.uidvalidity)
		return NULL;
	return visitor->uids(op, visitor->context, folder->destination, folder->uidlist.uidvalidity,
		folder->uidlist.uidnext, is_complete);
}

/* Reads the oldest message first, so that UIDs follow the dates. */
static struct error *read_messages(struct op *op, const struct walk *walk, struct folder *folder)
{
	const struct file_visitor *visitor = walk->visitor;
	struct file_list files = {0};
	size_t messages = 0;
	const struct error *unread = list_folder(op, walk, folder, &files);
	if (unread) {
		skip(walk, folder->directory,
			arena_printf(&op->arena, "%s; the folder is skipped", unread->message));
		return NULL;
	}
	if (walk->source->uidl_format)
		read_uidlist(op, walk, folder, files.count != 0);
	TRY(tell_uids(op, walk, folder, false));
	if (files.count)
		qsort_r(files.items, files.count, sizeof(*files.items), compare_files, folder);
	for (size_t i = 0; i < files.count; i++) {
		const struct file_entry *file = &files.items[i];
		struct arena_mark mark = arena_mark(&op->arena);
		/* The Maildir format says that names with a leading dot are not messages. */
		if (*file->name == '.' && !S_ISDIR(file->mode))
			continue;
		messages++;
		if (S_ISREG(file->mode))
			TRY(read_message(op, walk, folder, file));
		else
			skip(walk, file->path, file_skip_reason(file));
		arena_release(&op->arena, mark);
	}
	TRY(tell_uids(op, walk, folder, true));
	if (folder->has_unnamed_letter)
		visitor->notice(visitor->context, folder->directory,
			"some keyword letters have no name in " MAILDIR_KEYWORDS_FILE
			" and are ignored");
	return messages ? NULL : visitor->empty_folder(op, visitor->context, folder->destination);
}

static struct error *read_folder(
	struct op *op, const struct walk *walk, const char *directory, const char *destination)
{
	struct folder *folder = ARENA_NEW(&op->arena, struct folder);
	folder->directory = directory;
	folder->destination = destination;
	struct error *err = read_messages(op, walk, folder);
	hash_map_done(&folder->courier);
	hash_map_done(&folder->uidlist.entries);
	return err;
}

/* ---- The tree ---- */

/* Derives a directory's mailbox path. `parent` is NULL at the top level, and only there do dots
 * separate levels. */
static struct error *path_of(
	struct op *op, const struct file_entry *entry, const char *parent, const char **ret_path)
{
	struct slice name = slice_from_cstr(entry->name);
	struct slice path;
	struct slice written;
	bool is_dotted = *entry->name == '.';
	TRY(file_read_text(op, entry->path, FOLDER_NAME_FILE, KIB(4), &written));
	if (written.ptr) {
		written.len = slice_find_char(written, '\n');
		if (!folder_path_check(&op->arena, written, &path))
			return op_fail(op, ERR_INVALID,
				"skipped: the first line of " FOLDER_NAME_FILE
				" is not a valid mailbox path");
	} else {
		/* mbsync writes "..Work" for INBOX/Work. */
		if (!parent && slice_starts_with(name, SLICE("..")))
			name = slice_printf(&op->arena, ".INBOX%s", entry->name + 1);
		if (!folder_name_decode(
			    &op->arena, slice_from(name, is_dotted), is_dotted && !parent, &path))
			return op_fail(op, ERR_INVALID,
				"skipped: the folder name is not a valid mailbox path; rename it");
	}
	*ret_path = folder_path_join(&op->arena, parent, path);
	return NULL;
}

static struct error *read_children(struct op *op, const struct walk *walk, const char *directory,
	const struct file_list *entries, const char *path, unsigned depth);

static struct error *read_directory(struct op *op, const struct walk *walk,
	const struct file_entry *entry, const char *parent, unsigned depth)
{
	struct file_list entries = {0};
	const char *into = walk->source->into;
	const char *path = NULL;
	bool has_mail = is_folder(op, entry->path);
	if (!has_mail && file_is_bookkeeping(entry->name, true))
		return NULL;
	const struct error *unread =
		depth > FILE_SOURCE_DEPTH_MAX
			? op_fail(op, ERR_LIMIT, "skipped: the folder is nested too deeply")
			: path_of(op, entry, parent, &path);
	if (!unread)
		unread = file_list_add(op, entry->path, &entries);
	if (unread) {
		skip(walk, entry->path, unread->message);
		return NULL;
	}
	/* A Maildir++ ".INBOX" is a folder beside the top-level one. */
	if (has_mail)
		TRY(read_folder(op, walk, entry->path,
			*entry->name == '.'
				? folder_path_join(&op->arena, into, slice_from_cstr(path))
				: folder_destination(&op->arena, into, path)));
	return read_children(op, walk, entry->path, &entries, path, depth);
}

static struct error *read_children(struct op *op, const struct walk *walk, const char *directory,
	const struct file_list *entries, const char *path, unsigned depth)
{
	for (size_t i = 0; i < entries->count; i++) {
		const struct file_entry *entry = &entries->items[i];
		struct arena_mark mark = arena_mark(&op->arena);
		if (S_ISDIR(entry->mode)) {
			if (!is_part(op, directory, entry->name))
				TRY(read_directory(op, walk, entry, path, depth + 1));
		} else if (file_is_bookkeeping(entry->name, false)) {
			continue;
		} else if (!S_ISREG(entry->mode)) {
			skip(walk, entry->path, file_skip_reason(entry));
		} else if (!entry->is_empty) {
			skip(walk, entry->path,
				"skipped: the file is outside cur and new, and not a known index "
				"file");
		}
		arena_release(&op->arena, mark);
	}
	return NULL;
}

/* True if the directory or one below it is a folder. This is checked first, so that a wrong path
 * gives one error instead of a line for every file. */
static bool has_folder(struct op *op, const char *directory, unsigned depth)
{
	struct file_list entries = {0};
	struct arena_mark mark = arena_mark(&op->arena);
	bool is_found = is_folder(op, directory);
	if (!is_found && depth < FILE_SOURCE_DEPTH_MAX && !file_list_add(op, directory, &entries))
		for (size_t i = 0; !is_found && i < entries.count; i++)
			is_found = S_ISDIR(entries.items[i].mode) &&
				   has_folder(op, entries.items[i].path, depth + 1);
	arena_release(&op->arena, mark);
	return is_found;
}

struct error *maildir_read(
	struct op *op, const struct file_source *source, const struct file_visitor *visitor)
{
	struct walk walk = {source, visitor};
	struct file_list entries = {0};
	const struct error *unread = file_list_add(op, source->path, &entries);
	if (unread || !has_folder(op, source->path, 0))
		return op_fail(op, ERR_INVALID, "%s is not a Maildir: %s", source->path,
			unread ? unread->message : "it has no cur directory");
	if (is_folder(op, source->path))
		TRY(read_folder(op, &walk, source->path,
			folder_destination(&op->arena, source->into, NULL)));
	return read_children(op, &walk, source->path, &entries, NULL, 0);
}
