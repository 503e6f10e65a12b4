#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/file.h"
#include "storage/checkpoint/folder.h"

struct restoring {
	const struct backup_folder *folder;
	const char *target;
	const char *last;
	const struct file_watch *watch;
};

static struct error *must_be_empty(struct op *op, const char *path)
{
	bool is_empty;
	TRY(file_is_empty_folder(op, path, &is_empty));
	if (is_empty)
		return file_make_folder(op, path);
	return op_fail(op, ERR_EXISTS,
		"%s is not empty; restore requires an empty or new directory", path);
}

/* Writes a placeholder without a format number, so that the directory is refused until the restore
 * is complete. */
static struct error *write_placeholder(struct op *op, const struct restoring *r)
{
	static const char text[] = "a restore into this directory did not finish\n";
	const char *path = arena_printf(&op->arena, "%s/%s", r->target, r->last);
	TRY(file_write(op, path, O_CREAT | O_EXCL, slice_from_cstr(text)));
	return file_sync(op, r->target);
}

static struct error *make_parents(struct op *op, const struct restoring *r, struct slice path)
{
	for (size_t i = 0; i < path.len; i++)
		if (AT(path, i) == '/')
			TRY(file_make_folder(op,
				arena_printf(&op->arena, "%s/%.*s", r->target, (int)i, path.ptr)));
	return NULL;
}

static struct error *restore_file(
	struct op *op, const struct restoring *r, const struct backup_file *file, const char *to)
{
	uint64_t size;
	char hex[SHA256_HEX_SIZE + 1];
	const char *object = backup_folder_object(&op->arena, r->folder, file->sha256);
	struct error *err = file_digest(op, object, to, r->watch, &size, hex);
	if (err && err->kind == ERR_NOT_FOUND)
		return op_fail(op, ERR_CORRUPT, SLICE_FMT " is missing in the backup (object %s)",
			SLICE_ARG(file->path), object);
	TRY(err);
	if (size == file->size && slice_equal(file->sha256, slice_from_cstr(hex)))
		return NULL;
	return op_fail(op, ERR_CORRUPT, SLICE_FMT " is damaged in the backup (object %s)",
		SLICE_ARG(file->path), object);
}

static struct error *restore_last(
	struct op *op, const struct restoring *r, const struct backup_file *file)
{
	const char *path = arena_printf(&op->arena, "%s/%s", r->target, r->last);
	const char *temporary = arena_printf(&op->arena, "%s.new", path);
	TRY(restore_file(op, r, file, temporary));
	TRY(file_sync_all(op, r->target));
	if (r->watch && r->watch->confirm)
		TRY(r->watch->confirm(op, r->watch->context));
	return file_rename(op, temporary, path);
}

static struct error *restore_files(
	struct op *op, const struct restoring *r, const struct backup_manifest *manifest)
{
	const struct backup_file *last = NULL;
	for (size_t i = 0; i < manifest->count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		const struct backup_file *file = &manifest->files[i];
		if (slice_equal(file->path, slice_from_cstr(r->last))) {
			last = file;
			continue;
		}
		TRY(make_parents(op, r, file->path));
		TRY(restore_file(op, r, file,
			arena_printf(
				&op->arena, "%s/" SLICE_FMT, r->target, SLICE_ARG(file->path))));
		arena_release(&op->arena, mark);
	}
	if (!last)
		return op_fail(op, ERR_CORRUPT, "%s is missing in the backup", r->last);
	return restore_last(op, r, last);
}

struct error *backup_restore(struct op *op, const struct backup_folder *folder,
	const struct backup_manifest *manifest, const char *target, const char *last,
	const struct file_watch *watch)
{
	const struct restoring r = {
		.folder = folder, .target = target, .last = last, .watch = watch};
	TRY(must_be_empty(op, target));
	TRY(write_placeholder(op, &r));
	return restore_files(op, &r, manifest);
}
