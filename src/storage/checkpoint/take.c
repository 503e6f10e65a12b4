#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/checkpoint/folder.h"

/* The objects in the last complete backup are trusted, because they were synced before its manifest
 * was written. Any other object may be left from an interrupted backup, and is written again. */

struct taking {
	const struct backup_folder *folder;
	const struct file_watch *watch;
	struct backup_manifest *manifest;
	struct op own;               /* its arena holds the manifest's file list */
	struct backup_manifest last; /* also in that arena */
	struct hash_map by_path;     /* the files of `last`: path -> struct backup_file */
	struct hash_map by_sha256;   /* the set of objects in `last` or written by this backup */
	const struct backup_tree *source;
	uint64_t unsynced_bytes;
};

static bool object_exists(struct op *op, const struct taking *t, const struct backup_file *file)
{
	struct stat status;
	return stat(backup_folder_object(&op->arena, t->folder, file->sha256), &status) == 0 &&
	       S_ISREG(status.st_mode) && (uint64_t)status.st_size == file->size;
}

/* Sync regularly, so that the final sync is short: the checkpoint is not renewed during it. */
#define SYNC_EVERY (1024 * (uint64_t)MIB(1))

static bool is_unchanged(struct op *op, const struct taking *t, struct slice path,
	const struct file_found *found, const struct backup_file **ret_file)
{
	const struct backup_file *file = hash_map_find(&t->by_path, path);
	*ret_file = file;
	return file && file->size == found->size && file->mtime_ns == found->mtime_ns &&
	       file->inode == found->inode && object_exists(op, t, file);
}

/* Renames the temporary file to its object, or removes it if a trusted object exists. */
static struct error *keep_object(
	struct op *op, struct taking *t, const char *temporary, const struct backup_file *file)
{
	const char *object = backup_folder_object(&op->arena, t->folder, file->sha256);
	if (hash_map_find(&t->by_sha256, file->sha256) && object_exists(op, t, file))
		return unlink(temporary) == 0 ? NULL : file_fail(op, "remove", temporary);
	TRY(file_make_folder(op,
		arena_printf(&op->arena, "%s/objects/%.2s", t->folder->path, file->sha256.ptr)));
	/* Earlier backups may use the existing object, so its replacement must be durable before
	 * the rename. */
	if (access(object, F_OK) == 0)
		TRY(file_sync(op, temporary));
	if (rename(temporary, object) != 0)
		return file_fail(op, "name", object);
	t->manifest->copied_files++;
	t->manifest->copied_bytes += file->size;
	t->unsynced_bytes += file->size;
	if (t->unsynced_bytes < SYNC_EVERY)
		return NULL;
	t->unsynced_bytes = 0;
	return file_sync_all(op, t->folder->path);
}

static struct error *copy_file(
	struct op *op, struct taking *t, const struct file_found *found, struct backup_file *file)
{
	char hex[SHA256_HEX_SIZE + 1];
	uint64_t size;
	const char *from = arena_printf(&op->arena, "%s/%s", t->source->folder, found->path);
	const char *temporary = backup_folder_temporary(&op->arena, t->folder);
	TRY(file_digest(op, from, temporary, t->watch, &size, hex));
	if (size != found->size)
		return op_fail(op, ERR_UNAVAILABLE, "%s changed while it was being read", from);
	file->sha256 = arena_dup(&t->own.arena, slice_of(hex, SHA256_HEX_SIZE));
	return keep_object(op, t, temporary, file);
}

static struct error *take_file(struct op *op, void *context, const struct file_found *found)
{
	struct taking *t = context;
	const struct backup_file *before;
	const char *prefix = t->source->prefix;
	struct slice path =
		slice_printf(&t->own.arena, "%s%s%s", prefix, *prefix ? "/" : "", found->path);
	struct backup_file file = {.path = path,
		.size = found->size,
		.mtime_ns = found->mtime_ns,
		.inode = found->inode};
	if (is_unchanged(op, t, path, found, &before)) {
		file.sha256 = before->sha256;
		if (t->watch)
			TRY(t->watch->tick(op, t->watch->context, 0));
	} else {
		TRY(copy_file(op, t, found, &file));
	}
	manifest_add(&t->own.arena, t->manifest, &file);
	/* The map is used as a set, because the file list may be reallocated. */
	hash_map_put(&t->by_sha256, file.sha256, t);
	return NULL;
}

static struct error *load_last_manifest(struct op *op, struct taking *t)
{
	struct error *err = backup_folder_manifest(&t->own, t->folder, NULL, &t->last);
	/* Without a readable previous backup, every file is copied. */
	if (err && (err->kind == ERR_NOT_FOUND || err->kind == ERR_CORRUPT))
		return NULL;
	if (err)
		return op_error_copy(op, err);
	for (size_t i = 0; i < t->last.count; i++) {
		struct backup_file *file = &t->last.files[i];
		hash_map_put(&t->by_path, file->path, file);
		hash_map_put(&t->by_sha256, file->sha256, file);
	}
	return NULL;
}

static struct error *take(struct op *op, struct taking *t, const struct backup_tree *sources,
	size_t source_count, bool is_full)
{
	if (!is_full)
		TRY(load_last_manifest(op, t));
	for (size_t i = 0; i < source_count; i++) {
		t->source = &sources[i];
		TRY(file_walk(op, sources[i].folder, take_file, t));
	}
	TRY(file_sync_all(op, t->folder->path));
	if (t->watch && t->watch->confirm)
		TRY(t->watch->confirm(op, t->watch->context));
	return manifest_write(op, t->manifest, backup_folder_temporary(&op->arena, t->folder),
		backup_folder_manifest_path(&op->arena, t->folder, t->manifest->id));
}

struct error *backup_take(struct op *op, const struct backup_folder *folder,
	const struct backup_tree *sources, size_t source_count, bool is_full,
	const struct file_watch *watch, struct backup_manifest *inout_manifest)
{
	struct taking t = {.folder = folder, .watch = watch, .manifest = inout_manifest};
	op_init(&t.own, "backup");
	struct error *err = take(op, &t, sources, source_count, is_full);
	hash_map_done(&t.by_path);
	hash_map_done(&t.by_sha256);
	op_done(&t.own);
	/* The file list was freed with the arena. */
	inout_manifest->files = NULL;
	return err;
}
