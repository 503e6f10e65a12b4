#include "base/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"

#define PIECE MIB(1)
/* The maximum nesting of folders. */
#define DEPTH_MAX 16

struct error *file_fail(struct op *op, const char *what, const char *path)
{
	const int cause = errno;
	return op_fail(op, ERR_UNAVAILABLE, "cannot %s %s: %s%s", what, path, strerror(cause),
		cause == EROFS ? " (under systemd, add the directory to the unit's ReadWritePaths)"
			       : "");
}

struct error *file_make_folder(struct op *op, const char *path)
{
	if (mkdir(path, 0700) == 0 || errno == EEXIST)
		return NULL;
	if (errno == ENOENT)
		return op_fail(op, ERR_UNAVAILABLE,
			"cannot create %s: its parent directory does not exist", path);
	return file_fail(op, "make", path);
}

struct error *file_is_empty_folder(struct op *op, const char *path, bool *ret_is_empty)
{
	struct dirent *entry;
	DIR *folder = opendir(path);
	*ret_is_empty = true;
	if (!folder && errno == ENOENT)
		return NULL;
	if (!folder)
		return file_fail(op, "list", path);
	while (errno = 0, (entry = readdir(folder)))
		if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
			*ret_is_empty = false;
	struct error *err = errno ? file_fail(op, "list", path) : NULL;
	closedir(folder);
	return err;
}

static int remove_one(const char *path, const struct stat *status, int type, struct FTW *place)
{
	return remove(path);
}

struct error *file_remove_tree(struct op *op, const char *path)
{
	if (nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS) != 0 && errno != ENOENT)
		return file_fail(op, "remove", path);
	return NULL;
}

struct error *file_copy(struct op *op, const char *from, const char *to)
{
	uint64_t size;
	char hex[SHA256_HEX_SIZE + 1];
	return file_digest(op, from, to, NULL, &size, hex);
}

static struct error *sync_with(
	struct op *op, const char *path, int (*sync)(int descriptor), const char *what)
{
	int file = open(path, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return file_fail(op, what, path);
	struct error *err = sync(file) == 0 ? NULL : file_fail(op, what, path);
	close(file);
	return err;
}

struct error *file_sync(struct op *op, const char *path)
{
	return sync_with(op, path, fsync, "sync");
}

struct error *file_sync_name(struct op *op, const char *path)
{
	/* A parent folder without read permission cannot be opened for fsync, so the whole file
	 * system is synced instead. */
	const char *parent = dirname(arena_printf(&op->arena, "%s", path));
	return eaccess(parent, R_OK) == 0 ? file_sync(op, parent) : file_sync_all(op, path);
}

struct error *file_sync_all(struct op *op, const char *path)
{
	return sync_with(op, path, syncfs, "sync the file system of");
}

bool file_write_all(int file, struct slice bytes)
{
	while (bytes.len) {
		ssize_t written = write(file, bytes.ptr, bytes.len);
		if (written < 0 && errno == EINTR)
			continue;
		if (written < 0)
			return false;
		bytes = slice_from(bytes, (size_t)written);
	}
	return true;
}

/* Closes the file. After a failure, errno has the first reason. */
static bool write_and_close(int file, struct slice bytes)
{
	if (file_write_all(file, bytes) && fsync(file) == 0)
		return close(file) == 0;
	const int cause = errno;
	close(file);
	errno = cause;
	return false;
}

struct error *file_write(struct op *op, const char *path, int flags, struct slice bytes)
{
	const int file = open(path, O_WRONLY | O_CLOEXEC | flags, 0600);
	if (file >= 0 && write_and_close(file, bytes))
		return NULL;
	const int cause = errno;
	struct error *err = file_fail(op,
		file >= 0         ? "write"
		: flags & O_CREAT ? "create"
				  : "open",
		path);
	errno = cause;
	return err;
}

struct error *file_rename(struct op *op, const char *from, const char *to)
{
	return rename(from, to) == 0 ? file_sync_name(op, to) : file_fail(op, "replace", to);
}

struct error *file_replace(struct op *op, const char *path, struct slice bytes)
{
	const char *temporary = arena_printf(&op->arena, "%s.new", path);
	/* Remove any temporary file that a crash has left, because it could be a symbolic link. */
	if (unlink(temporary) != 0 && errno != ENOENT)
		return file_fail(op, "write", temporary);
	const int file = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
	if (file < 0 || !write_and_close(file, bytes))
		return file_fail(op, "write", temporary);
	return file_rename(op, temporary, path);
}

struct copying {
	const char *from, *to;
	int in, out; /* `out` is -1 if nothing is written */
	const struct file_watch *watch;
	struct sha256 *digest;
	uint64_t size;
};

static struct error *copy_pieces(struct op *op, struct copying *c)
{
	char *piece = arena_alloc_raw(&op->arena, PIECE);
	for (;;) {
		ssize_t got = read(c->in, piece, PIECE);
		if (got < 0 && errno == EINTR)
			continue;
		if (got < 0)
			return file_fail(op, "read", c->from);
		if (got == 0)
			return NULL;
		struct slice bytes = slice_of(piece, (size_t)got);
		sha256_add(c->digest, bytes);
		c->size += bytes.len;
		if (c->out >= 0 && !file_write_all(c->out, bytes))
			return file_fail(op, "write", c->to);
		if (c->watch)
			TRY(c->watch->tick(op, c->watch->context, bytes.len));
	}
}

static struct error *open_both(struct op *op, struct copying *c)
{
	c->in = open(c->from, O_RDONLY | O_CLOEXEC);
	if (c->in < 0 && errno == ENOENT)
		return op_fail(op, ERR_NOT_FOUND, "missing %s", c->from);
	if (c->in < 0)
		return file_fail(op, "read", c->from);
	if (!c->to)
		return NULL;
	c->out = open(c->to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	return c->out < 0 ? file_fail(op, "make", c->to) : NULL;
}

struct error *file_digest(struct op *op, const char *from, const char *to,
	const struct file_watch *watch, uint64_t *ret_size,
	char ret_hex[static SHA256_HEX_SIZE + 1])
{
	struct copying c = {.from = from,
		.to = to,
		.in = -1,
		.out = -1,
		.watch = watch,
		.digest = sha256_new()};
	uint8_t digest[SHA256_SIZE];
	struct error *err = open_both(op, &c);
	if (!err)
		err = copy_pieces(op, &c);
	sha256_end(c.digest, digest);
	if (c.in >= 0)
		close(c.in);
	/* A network file system may report a full disk only at close. */
	if (c.out >= 0 && close(c.out) != 0 && !err)
		err = file_fail(op, "write", to);
	*ret_size = c.size;
	sha256_hex(digest, ret_hex);
	return err;
}

/* ---- Walking ---- */

struct walk {
	const char *root;
	struct error *(*each)(struct op *op, void *context, const struct file_found *file);
	void *context;
};

static struct error *visit_folder(
	struct op *op, const struct walk *walk, const char *below, unsigned depth);

static struct error *visit(
	struct op *op, const struct walk *walk, const char *below, unsigned depth)
{
	struct stat status;
	const char *path = arena_printf(&op->arena, "%s/%s", walk->root, below);
	if (lstat(path, &status) != 0)
		return file_fail(op, "look at", path);
	if (S_ISDIR(status.st_mode))
		return visit_folder(op, walk, below, depth + 1);
	if (!S_ISREG(status.st_mode))
		return NULL;
	const struct file_found file = {.path = below,
		.size = (uint64_t)status.st_size,
		.mtime_ns = (uint64_t)status.st_mtim.tv_sec * NS_PER_S +
			    (uint64_t)status.st_mtim.tv_nsec,
		.inode = status.st_ino};
	return walk->each(op, walk->context, &file);
}

static struct error *visit_entries(
	struct op *op, const struct walk *walk, DIR *folder, const char *below, unsigned depth)
{
	struct dirent *entry;
	while (errno = 0, (entry = readdir(folder))) {
		struct arena_mark mark = arena_mark(&op->arena);
		if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
			slice_ends_with(slice_from_cstr(entry->d_name), SLICE(".new")))
			continue;
		TRY(visit(op, walk,
			arena_printf(&op->arena, "%s%s%s", below, *below ? "/" : "", entry->d_name),
			depth));
		arena_release(&op->arena, mark);
	}
	return errno ? file_fail(op, "list", walk->root) : NULL;
}

static struct error *visit_folder(
	struct op *op, const struct walk *walk, const char *below, unsigned depth)
{
	const char *path = arena_printf(&op->arena, "%s/%s", walk->root, below);
	if (depth > DEPTH_MAX)
		return op_fail(op, ERR_INVALID, "%s is nested too deeply", path);
	DIR *folder = opendir(path);
	if (!folder)
		return file_fail(op, "list", path);
	struct error *err = visit_entries(op, walk, folder, below, depth);
	closedir(folder);
	return err;
}

struct error *file_walk(struct op *op, const char *folder,
	struct error *(*each)(struct op *op, void *context, const struct file_found *file),
	void *context)
{
	const struct walk walk = {.root = folder, .each = each, .context = context};
	return visit_folder(op, &walk, "", 0);
}
