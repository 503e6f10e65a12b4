/* Lists the numbered files of a RocksDB directory, and measures the free space on its disk. */

#include "storage/engine/rocksdb/rocksdb_files.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "base/buf.h"

static int compare_numbers(const void *a, const void *b)
{
	uint64_t left = ((const struct rocksdb_file *)a)->number;
	uint64_t right = ((const struct rocksdb_file *)b)->number;
	return left < right ? -1 : left > right;
}

static struct error *add_file(struct op *op, const char *directory, const char *name,
	const char *suffix, struct buf *list)
{
	struct rocksdb_file file;
	struct stat status;
	const char *dot = strchr(name, '.');
	if (!dot || strcmp(dot, suffix) != 0 ||
		!slice_parse_u64(slice_of(name, (size_t)(dot - name)), &file.number))
		return NULL;
	file.name = arena_printf(&op->arena, "%s", name);
	file.path = arena_printf(&op->arena, "%s/%s", directory, name);
	/* A missing file is skipped, because an open store deletes files at any time. */
	if (stat(file.path, &status) < 0)
		return errno == ENOENT
			       ? NULL
			       : op_fail(op, ERR_UNAVAILABLE, "cannot read %s: %m", file.path);
	file.size = (uint64_t)status.st_size;
	buf_append(list, slice_of(&file, sizeof(file)));
	return NULL;
}

struct error *rocksdb_files_list(
	struct op *op, const char *directory, const char *suffix, struct rocksdb_files *ret_files)
{
	struct buf list = buf_in(&op->arena);
	struct error *err = NULL;
	DIR *folder = opendir(directory);
	if (!folder)
		return op_fail(op, ERR_UNAVAILABLE, "cannot read %s: %m", directory);
	while (!err) {
		errno = 0;
		const struct dirent *entry = readdir(folder);
		if (!entry && !errno)
			break;
		err = entry ? add_file(op, directory, entry->d_name, suffix, &list)
			    : op_fail(op, ERR_UNAVAILABLE, "cannot read %s: %m", directory);
	}
	closedir(folder);
	TRY(err);
	ret_files->count = list.len / sizeof(struct rocksdb_file);
	ret_files->items = ARENA_ARRAY(&op->arena, struct rocksdb_file, ret_files->count + 1);
	COPY_BYTES(ret_files->items, (ret_files->count + 1) * sizeof(*ret_files->items),
		buf_as_slice(&list));
	qsort(ret_files->items, ret_files->count, sizeof(struct rocksdb_file), compare_numbers);
	return NULL;
}

struct error *rocksdb_free_space(struct op *op, const char *directory, uint64_t *ret_bytes)
{
	struct statvfs disk;
	if (statvfs(directory, &disk) < 0)
		return op_fail(
			op, ERR_UNAVAILABLE, "cannot read the free space of %s: %m", directory);
	*ret_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
	return NULL;
}
