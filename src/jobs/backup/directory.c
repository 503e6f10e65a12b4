/* Stores a backup's objects as files. A file gets its final name only when it is durable. */

#include "jobs/backup/directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "node/disk_room.h"
#include "jobs/backup/mount_call.h"
#include "base/file.h"
#include "base/random.h"

/* A read or a listing counts as hung if one of its steps takes this long. Writes get more time,
 * because they wait for fsync. */
#define READ_TIMEOUT_NS (10 * NS_PER_S)
#define WRITE_TIMEOUT_NS (300 * NS_PER_S)
#define READ_STEP_BYTES KIB(256)

static const char *folder_of(struct op *op, const char *root, const char *name)
{
	return arena_printf(&op->arena, "%s/%.*s", root, (int)strcspn(name, "/"), name);
}

static struct error *prepare_folders(struct mount_call *call)
{
	struct op *op = &call->op;
	const char *root = call->root;
	static const char *const folders[] = {"runs", "packs", "copies", "manifests"};
	const bool is_new = access(root, F_OK) != 0;
	TRY(file_make_folder(op, root));
	for (size_t i = 0; i < ARRAY_SIZE(folders); i++)
		TRY(file_make_folder(op, folder_of(op, root, folders[i])));
	return is_new ? file_sync_all(op, root) : file_sync(op, root);
}

/* A full disk and missing permissions are not reported as temporary errors, because a retry would
 * not help. */
static struct error *classify(struct error *err, int cause)
{
	if (cause == ENOSPC || cause == EDQUOT)
		error_reclassify(err, ERR_LIMIT);
	else if (cause == EACCES || cause == EPERM || cause == EROFS)
		error_reclassify(err, ERR_DENIED);
	return err;
}

static struct error *fail_to_write(struct op *op, const char *what, const char *path)
{
	const int cause = errno;
	return classify(file_fail(op, what, path), cause);
}

static struct error *fail_to_read(struct op *op, const char *path)
{
	const int cause = errno;
	if (cause == ENOENT)
		return op_fail(op, ERR_NOT_FOUND, "%s is missing", path);
	struct error *err = file_fail(op, "read", path);
	if (cause == EACCES || cause == EISDIR || cause == ELOOP)
		error_reclassify(err, ERR_CORRUPT);
	return err;
}

static struct error *write_new(struct op *op, const char *path, struct slice bytes)
{
	struct error *err = file_write(op, path, O_CREAT | O_EXCL, bytes);
	return err ? classify(err, errno) : NULL;
}

/* Renames a file unless the target exists. NFS supports only link() for that, and some other file
 * systems only RENAME_NOREPLACE. */
static struct error *rename_no_replace(struct op *op, const char *from, const char *to)
{
	if (renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0 ||
		(errno != EEXIST && link(from, to) == 0))
		return NULL;
	return errno == EEXIST ? op_fail(op, ERR_EXISTS, "%s already exists", to)
			       : fail_to_write(op, "create", to);
}

/* A temporary file's name begins with the run's number, so pruning removes one that a crash has
 * left. */
static struct error *put_file(struct mount_call *call)
{
	struct op *op = &call->op;
	const char *root = call->root, *name = call->name;
	const struct slice bytes = call->bytes;
	const char *folder = folder_of(op, root, name), *scratch = folder_of(op, root, "runs");
	const char *temporary = arena_printf(&op->arena, "%s/%.8s.%016llx.new", scratch,
		name + strcspn(name, "0123456789"), (unsigned long long)random_u64());
	/* Only packs need a check for free space. The other objects are small, and should not fail
	 * a run whose packs have been written. */
	if (strstr(name, "packs"))
		TRY(disk_require_room(op, root, bytes.len));
	struct error *err = write_new(op, temporary, bytes);
	if (!err)
		err = rename_no_replace(
			op, temporary, arena_printf(&op->arena, "%s/%s", root, name));
	unlink(temporary);
	return err ? err : file_sync(op, folder);
}

static struct error *read_range(struct mount_call *call, int fd, const char *path)
{
	struct op *op = &call->op;
	struct stat status;
	if (fstat(fd, &status) != 0)
		return fail_to_read(op, path);
	const uint64_t offset = MIN_OF(call->offset, (uint64_t)status.st_size);
	const uint64_t length = MIN_OF(call->length, (uint64_t)status.st_size - offset);
	char *bytes = arena_alloc_raw(&op->arena, length + 1);
	size_t done = 0;
	while (done < length) {
		ssize_t count = pread(fd, bytes + done,
			MIN_OF(length - done, (uint64_t)READ_STEP_BYTES), (off_t)(offset + done));
		call->progress_ns = clock_monotonic_ns();
		if (!count)
			break;
		if (count < 0 && errno != EINTR)
			return fail_to_read(op, path);
		done += count < 0 ? 0 : (size_t)count;
	}
	call->bytes = slice_of(bytes, done);
	return NULL;
}

static struct error *get_file(struct mount_call *call)
{
	struct op *op = &call->op;
	const char *root = call->root, *name = call->name;
	const char *path = arena_printf(&op->arena, "%s/%s", root, name);
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return fail_to_read(op, path);
	struct error *err = read_range(call, fd, path);
	close(fd);
	return err;
}

static struct error *list_folder(struct mount_call *call)
{
	struct op *op = &call->op;
	const char *root = call->root, *prefix = call->name;
	struct backup_names names = {0};
	const char *path = folder_of(op, root, prefix);
	const int folder_length = (int)strcspn(prefix, "/") + 1;
	const struct slice start = slice_from_cstr(prefix + folder_length);
	DIR *folder = opendir(path);
	if (!folder)
		return errno == ENOENT ? NULL : file_fail(op, "list", path);
	const struct dirent *file;
	/* NOLINTNEXTLINE(concurrency-mt-unsafe): the stream is this call's own. */
	for (errno = 0; (file = readdir(folder)); errno = 0) {
		struct stat status;
		call->progress_ns = clock_monotonic_ns();
		if (file->d_name[0] == '.' ||
			!slice_starts_with(slice_from_cstr(file->d_name), start))
			continue;
		const struct backup_object object = {
			arena_printf(&op->arena, "%.*s%s", folder_length, prefix, file->d_name),
			fstatat(dirfd(folder), file->d_name, &status, 0) == 0
				? (uint64_t)status.st_size
				: 0};
		*ARENA_PUSH(&op->arena, names.items, names.count) = object;
	}
	struct error *err = errno ? file_fail(op, "list", path) : NULL;
	closedir(folder);
	call->items = names.items;
	call->count = names.count;
	return err;
}

/* The removal of a manifest is synced. Otherwise a crash could bring the manifest back after its
 * packs have been removed. */
static struct error *remove_file(struct mount_call *call)
{
	struct op *op = &call->op;
	const char *root = call->root, *name = call->name;
	const char *path = arena_printf(&op->arena, "%s/%s", root, name);
	if (unlink(path) != 0)
		return errno == ENOENT ? NULL : file_fail(op, "remove", path);
	return strstr(name, "manifests") ? file_sync(op, folder_of(op, root, name)) : NULL;
}

static struct error *compare_disks(struct mount_call *call)
{
	call->count = disk_is_that_of_data(call->root);
	return NULL;
}

/* ---- The callers' side ---- */

static struct error *change(struct op *op, struct error *(*run)(struct mount_call *call),
	const char *root, const char *name, struct slice bytes)
{
	struct mount_call *call = mount_call_new(root, name);
	call->bytes = arena_dup(&call->op.arena, bytes);
	struct error *err = mount_call_run(op, call, run, WRITE_TIMEOUT_NS);
	mount_call_free(call);
	return err;
}

struct error *backup_directory_prepare(struct op *op, const char *root)
{
	return change(op, prepare_folders, root, "", SLICE_NONE);
}

struct error *backup_directory_put(
	struct op *op, const char *root, const char *name, struct slice bytes)
{
	return change(op, put_file, root, name, bytes);
}

struct error *backup_directory_remove(struct op *op, const char *root, const char *name)
{
	return change(op, remove_file, root, name, SLICE_NONE);
}

struct error *backup_directory_get(struct op *op, const char *root, const char *name,
	uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	struct mount_call *call = mount_call_new(root, name);
	call->offset = offset;
	call->length = length;
	struct error *err = mount_call_run(op, call, get_file, READ_TIMEOUT_NS);
	if (!err)
		*ret_bytes = call->bytes.len ? arena_dup(&op->arena, call->bytes) : SLICE("");
	mount_call_free(call);
	return err;
}

struct error *backup_directory_list(
	struct op *op, const char *root, const char *prefix, struct backup_names *names)
{
	struct mount_call *call = mount_call_new(root, prefix);
	struct error *err = mount_call_run(op, call, list_folder, READ_TIMEOUT_NS);
	for (size_t i = 0; !err && i < call->count; i++) {
		struct backup_object object = ((const struct backup_object *)call->items)[i];
		object.name = arena_printf(&op->arena, "%s", object.name);
		*ARENA_PUSH(&op->arena, names->items, names->count) = object;
	}
	mount_call_free(call);
	return err;
}

bool backup_directory_is_on_data_disk(struct op *op, const char *root)
{
	struct mount_call *call = mount_call_new(root, "");
	const bool is_on_it =
		!mount_call_run(op, call, compare_disks, READ_TIMEOUT_NS) && call->count;
	mount_call_free(call);
	return is_on_it;
}
