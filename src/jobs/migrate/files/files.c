#include "jobs/migrate/files/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "format/text/charset.h"

struct error *file_error(struct op *op, const char *verb, const char *path)
{
	return op_fail(op, errno == ENOENT ? ERR_NOT_FOUND : ERR_UNAVAILABLE, "cannot %s %s: %s",
		verb, path, strerror(errno));
}

static int compare_names(const void *left, const void *right)
{
	const struct file_entry *a = left;
	const struct file_entry *b = right;
	return strcmp(a->name, b->name);
}

static void add_entry(
	struct op *op, const char *directory, const char *name, struct file_list *list)
{
	struct stat status;
	const char *path = arena_printf(&op->arena, "%s/%s", directory, name);
	struct file_entry *entry = ARENA_PUSH(&op->arena, list->items, list->count);
	*entry = (struct file_entry){.path = path, .name = path + strlen(directory) + 1};
	if (lstat(path, &status) != 0)
		return;
	entry->mode = status.st_mode;
	entry->is_empty = !status.st_size;
	if (status.st_mtim.tv_sec >= 0)
		entry->mtime_us = (uint64_t)status.st_mtim.tv_sec * US_PER_S +
				  (uint64_t)status.st_mtim.tv_nsec / 1000;
}

struct error *file_list_add(struct op *op, const char *directory, struct file_list *list)
{
	struct dirent *entry;
	size_t first = list->count;
	DIR *entries = opendir(directory);
	if (!entries)
		return file_error(op, "list", directory);
	while (errno = 0, (entry = readdir(entries)))
		if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
			add_entry(op, directory, entry->d_name, list);
	struct error *err = errno ? file_error(op, "list", directory) : NULL;
	closedir(entries);
	if (list->count > first)
		qsort(list->items + first, list->count - first, sizeof(*list->items),
			compare_names);
	return err;
}

bool file_is_directory(struct op *op, const char *parent, const char *name)
{
	struct stat status;
	return lstat(arena_printf(&op->arena, "%s/%s", parent, name), &status) == 0 &&
	       S_ISDIR(status.st_mode);
}

static struct error *map_as(
	struct op *op, const char *path, const char *shown, struct slice *ret_bytes)
{
	struct stat status;
	struct error *err = NULL;
	*ret_bytes = SLICE_NONE;
	int file = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	if (file < 0)
		return file_error(op, "read", shown);
	if (fstat(file, &status) != 0) {
		err = file_error(op, "read", shown);
	} else if (!S_ISREG(status.st_mode)) {
		err = op_fail(op, ERR_INVALID, "%s is not a regular file", shown);
	} else if (status.st_size) {
		void *bytes = mmap(NULL, (size_t)status.st_size, PROT_READ, MAP_PRIVATE, file, 0);
		if (bytes == MAP_FAILED)
			err = file_error(op, "read", shown);
		else
			*ret_bytes = slice_of(bytes, (size_t)status.st_size);
	}
	close(file);
	return err;
}

struct error *file_map(struct op *op, const char *path, struct slice *ret_bytes)
{
	return map_as(op, path, path, ret_bytes);
}

void file_unmap(struct slice bytes)
{
	if (bytes.ptr)
		munmap((void *)(uintptr_t)bytes.ptr, bytes.len);
}

static struct slice plain_text(struct arena *arena, struct slice bytes)
{
	struct buf text = buf_in(arena);
	if (slice_starts_with(bytes, SLICE("\xff\xfe")))
		bytes = charset_decode(arena, SLICE("UTF-16LE"), slice_from(bytes, 2));
	else if (slice_starts_with(bytes, SLICE("\xfe\xff")))
		bytes = charset_decode(arena, SLICE("UTF-16BE"), slice_from(bytes, 2));
	else if (slice_starts_with(bytes, SLICE("\xef\xbb\xbf")))
		bytes = slice_from(bytes, 3);
	buf_reserve(&text, bytes.len + 1);
	for (size_t i = 0; i < bytes.len; i++)
		if (AT(bytes, i) != '\n' || !i || AT(bytes, i - 1) != '\r')
			buf_append_char(&text, AT(bytes, i) == '\r' ? '\n' : AT(bytes, i));
	return buf_as_slice(&text);
}

struct error *file_read_text(struct op *op, const char *directory, const char *name,
	size_t max_bytes, struct slice *ret_text)
{
	struct slice bytes;
	*ret_text = SLICE_NONE;
	struct error *err =
		map_as(op, arena_printf(&op->arena, "%s/%s", directory, name), name, &bytes);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	if (bytes.len > max_bytes)
		err = op_fail(op, ERR_LIMIT, "cannot read %s: it has more than %zu bytes", name,
			max_bytes);
	else
		*ret_text = plain_text(&op->arena, bytes);
	file_unmap(bytes);
	if (!err && slice_find_char(*ret_text, '\0') < ret_text->len)
		return op_fail(op, ERR_INVALID, "cannot read %s: it is not UTF-8 text", name);
	return err;
}

/* clang-format off */
static const char *const bookkeeping_files[] = {
	/* Dovecot, UW IMAP and Maildir++ */
	"dovecot*", ".dovecot*", "subscriptions", ".subscriptions", ".mailboxlist", "maildirfolder",
	"maildirsize", "*.sieve", "*.svbin", "*.lock", ".temp.*",
	/* Courier and qmail */
	"courier*", "shared-maildirs", "shared-timestamp", "sqwebmail*", ".mailfilter", ".qmail*",
	/* mbsync, mutt and mu */
	".uidvalidity", ".mbsyncstate*", ".isyncuidmap.db", "*.hcache", ".noindex", ".noupdate",
	/* Thunderbird */
	"*.msf", "msgFilterRules.dat", "popstate.dat", "filterlog.html", "junklog.html",
	/* Apple Mail and Google Takeout */
	"table_of_contents", "Info.plist", "archive_browser.html",
	/* File managers, and our own export */
	".DS_Store", "._*", "Thumbs.db", "desktop.ini", "holdfast-folder",
};
static const char *const bookkeeping_directories[] = {
	".imap", "xapian-indexes", "lucene-indexes", "fts-flatcurve", "courierimapkeywords",
	"courierimaphieracl", ".notmuch", "*.mozmsgs", "*.wdseml", "__MACOSX",
};
/* clang-format on */

bool file_is_bookkeeping(const char *name, bool is_directory)
{
	const char *const *patterns = is_directory ? bookkeeping_directories : bookkeeping_files;
	size_t count =
		is_directory ? ARRAY_SIZE(bookkeeping_directories) : ARRAY_SIZE(bookkeeping_files);
	for (size_t i = 0; i < count; i++)
		if (fnmatch(patterns[i], name, 0) == 0)
			return true;
	return false;
}

const char *file_skip_reason(const struct file_entry *entry)
{
	if (!entry->mode)
		return "skipped: it was renamed during the import, or cannot be accessed";
	return S_ISLNK(entry->mode) ? "skipped: symbolic links are not followed"
				    : "skipped: not a regular file";
}
