
#include "jobs/migrate/files/maildir_write.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "jobs/migrate/files/files.h"
#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/files/folder_names.h"

/* Maildir readers expect LF. Convert only if converting back gives the same bytes. */
static struct slice with_lf(struct arena *arena, struct slice content)
{
	struct buf out = buf_in(arena);
	struct slice rest = content;
	struct slice line;
	buf_reserve(&out, content.len + 1);
	while (slice_split(&rest, '\n', &line)) {
		if (rest.ptr && slice_ends_with(line, SLICE("\r")))
			line.len--;
		buf_append(&out, line);
		if (rest.ptr)
			buf_append_char(&out, '\n');
	}
	struct slice lines = buf_as_slice(&out);
	return slice_equal(lines_with_crlf(arena, lines), content) ? lines : content;
}

static struct error *write_bytes(
	struct op *op, const char *path, struct slice bytes, uint64_t received_us)
{
	/* A user's own Maildir may have a symbolic link at this path, so never write through it. */
	if (unlink(path) != 0 && errno != ENOENT)
		return file_error(op, "remove", path);
	FILE *file = fopen(path, "wxe");
	if (!file)
		return file_error(op, "create", path);
	const struct timespec time = {.tv_sec = (time_t)(received_us / US_PER_S),
		.tv_nsec = (long)(received_us % US_PER_S) * 1000};
	const struct timespec times[] = {time, time};
	bool is_written = fwrite(bytes.ptr, 1, bytes.len, file) == bytes.len && fflush(file) == 0 &&
			  futimens(fileno(file), times) == 0 && fsync(fileno(file)) == 0;
	struct error *err = is_written ? NULL : file_error(op, "write", path);
	if (fclose(file) != 0 && !err)
		err = file_error(op, "write", path);
	return err;
}

static struct error *sync_folder(struct op *op, const char *path)
{
	int folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct error *err = folder >= 0 && fsync(folder) == 0 ? NULL : file_error(op, "sync", path);
	if (folder >= 0)
		close(folder);
	return err;
}

/* Writes a file under tmp and then renames it, so that it appears whole or not at all. */
static struct error *write_file(struct op *op, const struct maildir_writer *writer,
	const char *name, const char *final_name, struct slice bytes, uint64_t mtime_us)
{
	const char *temporary = arena_printf(&op->arena, "%s/tmp/%s", writer->directory, name);
	const char *path = arena_printf(&op->arena, "%s/%s", writer->directory, final_name);
	TRY(write_bytes(op, temporary, bytes, mtime_us));
	return rename(temporary, path) == 0 ? NULL : file_error(op, "create", path);
}

static struct error *write_side_file(
	struct op *op, const struct maildir_writer *writer, const char *name, struct slice text)
{
	TRY(write_file(op, writer, name, name, text, clock_realtime_us()));
	return sync_folder(op, writer->directory);
}

static struct error *make_directory(struct op *op, const char *path)
{
	return mkdir(path, 0700) == 0 || errno == EEXIST ? NULL : file_error(op, "create", path);
}

struct error *maildir_writer_open(
	struct op *op, struct maildir_writer *writer, const char *root, const char *mailbox)
{
	static const char *const parts[] = {"tmp", "new", "cur"};
	struct file_list files = {0};
	bool is_shortened = false;
	hash_map_init(&writer->present);
	writer->directory = root;
	if (mailbox && strcmp(mailbox, "INBOX") != 0) {
		struct slice name =
			folder_name_encode(&op->arena, slice_from_cstr(mailbox), &is_shortened);
		writer->directory =
			arena_printf(&op->arena, "%s/" SLICE_FMT, root, SLICE_ARG(name));
	}
	TRY(make_directory(op, writer->directory));
	for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
		const char *path = arena_printf(&op->arena, "%s/%s", writer->directory, parts[i]);
		TRY(make_directory(op, path));
		if (i)
			TRY(file_list_add(op, path, &files));
	}
	for (size_t i = 0; i < files.count; i++)
		hash_map_put(&writer->present,
			maildir_name_parse(slice_from_cstr(files.items[i].name)).unique, writer);
	if (is_shortened)
		TRY(write_side_file(
			op, writer, FOLDER_NAME_FILE, slice_printf(&op->arena, "%s\n", mailbox)));
	return maildir_keywords_read(op, writer->directory, &writer->keywords);
}

bool maildir_writer_has(const struct maildir_writer *writer, const char *name)
{
	return hash_map_find(&writer->present, slice_from_cstr(name)) != NULL;
}

/* Assigns letters to new keywords, and writes the keywords file before any message file uses them.
 * $Forwarded gets a letter too, because Dovecot does not read P. */
static struct error *assign_letters(
	struct op *op, struct maildir_writer *writer, struct slice flags, struct slice *ret_dropped)
{
	struct buf dropped = buf_in(&op->arena);
	struct slice name;
	bool has_changed = false;
	while (flag_list_next(&flags, &name)) {
		if (!keyword_is_valid(name) || maildir_keywords_find(&writer->keywords, name) >= 0)
			continue;
		if (maildir_keywords_add(&writer->keywords, name) >= 0)
			has_changed = true;
		else
			flag_list_add(&dropped, name);
	}
	*ret_dropped = buf_as_slice(&dropped);
	if (!has_changed)
		return NULL;
	return write_side_file(op, writer, MAILDIR_KEYWORDS_FILE,
		maildir_keywords_print(&op->arena, &writer->keywords));
}

struct error *maildir_writer_add(struct op *op, struct maildir_writer *writer, const char *name,
	struct slice content, struct slice flags, uint64_t received_us, struct slice *ret_dropped)
{
	struct buf final_name = buf_in(&op->arena);
	TRY(assign_letters(op, writer, flags, ret_dropped));
	buf_printf(&final_name, "cur/%s:2,", name);
	for (size_t i = 0; i < MAILDIR_LETTER_COUNT; i++)
		if (flag_list_has(flags, maildir_letters[i].name))
			buf_append_char(&final_name, maildir_letters[i].letter);
	for (size_t i = 0; i < MAILDIR_KEYWORDS_MAX; i++)
		if (flag_list_has(flags, writer->keywords.names[i]))
			buf_append_char(&final_name, (char)('a' + i));
	return write_file(op, writer, name, arena_cstr(&op->arena, buf_as_slice(&final_name)),
		with_lf(&op->arena, content), received_us);
}

struct error *maildir_writer_sync(struct op *op, const struct maildir_writer *writer)
{
	return sync_folder(op, arena_printf(&op->arena, "%s/cur", writer->directory));
}

void maildir_writer_done(struct maildir_writer *writer)
{
	hash_map_done(&writer->present);
}
