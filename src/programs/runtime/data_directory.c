#include "programs/runtime/data_directory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/file.h"

#define RESERVE_BYTES MIB(4)
/* The file DATA_RESERVE is created only if this much disk space is free. */
#define ROOMY_BYTES MIB(256)
#define START_BYTES KIB(256)

const char *data_directory_file(
	struct arena *arena, const struct data_directory *directory, const char *name)
{
	return arena_printf(arena, "%s/%s", directory->path, name);
}

static struct error *lock_directory(struct op *op, struct data_directory *directory)
{
	const char *path = data_directory_file(&op->arena, directory, "LOCK");
	directory->lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (directory->lock < 0)
		return op_fail(op, ERR_UNAVAILABLE, "cannot open %s: %s", path, strerror(errno));
	if (flock(directory->lock, LOCK_EX | LOCK_NB) == 0)
		return NULL;
	return op_fail(op, ERR_EXISTS, "another holdfastd is running on %s", directory->path);
}

/* Writes a temporary file and renames it, because a partly written FORMAT would make the directory
 * unusable. */
struct error *data_directory_write_line(
	struct op *op, const struct data_directory *directory, const char *name, const char *line)
{
	const char *path = data_directory_file(&op->arena, directory, name);
	return file_replace(op, path, slice_printf(&op->arena, "%s\n", line));
}

struct error *data_directory_read_line(struct op *op, const struct data_directory *directory,
	const char *name, bool *ret_found, struct slice *ret_line)
{
	const char *path = data_directory_file(&op->arena, directory, name);
	FILE *file = fopen(path, "re");
	*ret_found = file != NULL;
	if (!file && errno == ENOENT)
		return NULL;
	if (!file)
		return op_fail(op, ERR_UNAVAILABLE, "cannot read %s: %s", path, strerror(errno));
	char text[64] = "";
	size_t len = fread(text, 1, sizeof(text) - 1, file);
	fclose(file);
	*ret_line = arena_dup(&op->arena, slice_trim(slice_of(text, len)));
	return NULL;
}

static struct error *write_format(struct op *op, const struct data_directory *directory)
{
	return data_directory_write_line(
		op, directory, DATA_FORMAT_FILE, arena_printf(&op->arena, "%d", DATA_FORMAT));
}

/* *ret_format is 0 if the file does not exist yet. */
static struct error *read_format(
	struct op *op, const struct data_directory *directory, uint32_t *ret_format)
{
	bool found;
	struct slice line;
	*ret_format = 0;
	TRY(data_directory_read_line(op, directory, DATA_FORMAT_FILE, &found, &line));
	if (found && (!slice_parse_u32(line, ret_format) || *ret_format == 0))
		return op_fail(op, ERR_INVALID, "%s/FORMAT does not contain a format number",
			directory->path);
	return NULL;
}

static struct error *check_supported(struct op *op, const char *path, uint32_t format)
{
	if (format > DATA_FORMAT)
		return op_fail(op, ERR_INVALID,
			"%s was written by a newer Holdfast: its format is %u, and this release "
			"supports up to %d",
			path, format, DATA_FORMAT);
	return NULL;
}

static struct error *check_format(struct op *op, const struct data_directory *directory)
{
	uint32_t format;
	TRY(read_format(op, directory, &format));
	if (!format)
		return write_format(op, directory);
	return check_supported(op, directory->path, format);
}

struct error *data_directory_open_for_repair(
	struct op *op, const char *path, struct data_directory *ret_directory)
{
	if (mkdir(path, 0700) == 0)
		TRY(file_sync_name(op, path));
	else if (errno != EEXIST)
		return op_fail(op, ERR_UNAVAILABLE, "cannot create %s: %s", path, strerror(errno));
	struct data_directory directory = {.path = path, .lock = -1};
	struct error *err = lock_directory(op, &directory);
	if (!err)
		err = check_format(op, &directory);
	if (err) {
		data_directory_close(&directory);
		return err;
	}
	*ret_directory = directory;
	return NULL;
}

static struct error *check_renewal(struct op *op, const char *path)
{
	if (!data_directory_needs_renewal(op, path))
		return NULL;
	return op_fail(op, ERR_INVALID,
		"a restore, salvage or renewal of %s did not finish, and starting could reuse "
		"UIDs. "
		"Run `holdfastctl uidvalidity renew --offline %s`",
		path, path);
}

struct error *data_directory_open(
	struct op *op, const char *path, struct data_directory *ret_directory)
{
	TRY(data_directory_open_for_repair(op, path, ret_directory));
	struct error *err = check_renewal(op, path);
	if (err)
		data_directory_close(ret_directory);
	return err;
}

struct error *data_directory_check(struct op *op, const char *path)
{
	uint32_t format;
	TRY(read_format(op, &(struct data_directory){.path = path}, &format));
	TRY(check_supported(op, path, format));
	return check_renewal(op, path);
}

struct error *data_directory_begin_renewal(struct op *op, const char *path)
{
	const struct data_directory directory = {.path = path};
	TRY(data_directory_write_line(
		op, &directory, DATA_RENEWAL, "UIDVALIDITY has not been renewed yet"));
	return data_directory_mark_queue(op, path);
}

struct error *data_directory_mark_queue(struct op *op, const char *path)
{
	const struct data_directory directory = {.path = path};
	return data_directory_write_line(
		op, &directory, DATA_QUEUE_RESTORED, "the next start puts the queue on hold");
}

struct error *data_directory_unmark_queue(struct op *op, const char *path)
{
	const char *marker = arena_printf(&op->arena, "%s/" DATA_QUEUE_RESTORED, path);
	return unlink(marker) == 0 ? file_sync(op, path) : file_fail(op, "remove", marker);
}

bool data_directory_queue_is_restored(struct op *op, const char *path)
{
	return access(arena_printf(&op->arena, "%s/" DATA_QUEUE_RESTORED, path), F_OK) == 0 ||
	       errno != ENOENT;
}

struct error *data_directory_end_renewal(struct op *op, const char *path)
{
	const char *marker = arena_printf(&op->arena, "%s/" DATA_RENEWAL, path);
	return unlink(marker) == 0 ? file_sync(op, path) : file_fail(op, "remove", marker);
}

bool data_directory_needs_renewal(struct op *op, const char *path)
{
	return access(arena_printf(&op->arena, "%s/" DATA_RENEWAL, path), F_OK) == 0 ||
	       errno != ENOENT;
}

struct error *data_directory_raise_format(struct op *op, const struct data_directory *directory)
{
	uint32_t format;
	TRY(read_format(op, directory, &format));
	return format < DATA_FORMAT ? write_format(op, directory) : NULL;
}

void data_directory_close(struct data_directory *directory)
{
	if (directory->lock >= 0)
		close(directory->lock);
	directory->lock = -1;
}

struct error *data_directory_node_id(
	struct op *op, const struct data_directory *directory, struct uuid *ret_id)
{
	bool found;
	struct slice line;
	TRY(data_directory_read_line(op, directory, DATA_NODE, &found, &line));
	if (found && uuid_parse(line, ret_id))
		return NULL;
	if (found)
		return op_fail(
			op, ERR_INVALID, "%s/NODE does not contain a node id", directory->path);
	*ret_id = uuid_v7();
	return data_directory_write_line(op, directory, DATA_NODE, uuid_text(&op->arena, *ret_id));
}

static struct error *free_bytes(struct op *op, const char *path, uint64_t *ret_bytes)
{
	struct statvfs disk;
	if (statvfs(path, &disk) != 0)
		return file_fail(op, "measure", path);
	/* Some network file systems report no size. They count as having room for a start, but not
	 * for the reserve. */
	*ret_bytes = disk.f_blocks
			     ? (uint64_t)(geteuid() ? disk.f_bavail : disk.f_bfree) * disk.f_frsize
			     : ROOMY_BYTES - 1;
	return NULL;
}

static struct error *make_reserve(struct op *op, const char *path)
{
	const int file = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (file < 0)
		return file_fail(op, "create", path);
	errno = posix_fallocate(file, 0, RESERVE_BYTES);
	struct error *err = errno ? file_fail(op, "allocate", path) : NULL;
	close(file);
	return err;
}

struct error *data_directory_make_room(struct op *op, const struct data_directory *directory)
{
	const char *reserve = data_directory_file(&op->arena, directory, DATA_RESERVE);
	uint64_t room = 0;
	TRY(free_bytes(op, directory->path, &room));
	if (room >= RESERVE_BYTES)
		return room >= ROOMY_BYTES ? make_reserve(op, reserve) : NULL;
	if (unlink(reserve) == 0)
		return file_sync(op, directory->path);
	if (errno != ENOENT)
		return file_fail(op, "remove", reserve);
	return room >= START_BYTES ? NULL
				   : op_fail(op, ERR_UNAVAILABLE,
					     "the disk of %s is full, and its reserve is used up; "
					     "free a few MiB",
					     directory->path);
}
