/* Reads the write-ahead log files of a store and passes their blocks to the parser. */

#include "storage/engine/rocksdb/rocksdb_wal.h"

#include <stdio.h>

#include "storage/engine/rocksdb/wal_scan.h"

static struct error *scan_file(struct op *op, const char *path, char *block, struct wal_scan *scan)
{
	FILE *file = fopen(path, "re");
	if (!file)
		return op_fail(op, ERR_UNAVAILABLE, "cannot read %s: %m", path);
	for (size_t length = WAL_BLOCK_SIZE; length == WAL_BLOCK_SIZE && !scan->is_corrupt;) {
		length = fread(block, 1, WAL_BLOCK_SIZE, file);
		wal_scan_block(scan, slice_of(block, length));
	}
	struct error *err =
		ferror(file) ? op_fail(op, ERR_UNAVAILABLE, "cannot read %s: %m", path) : NULL;
	fclose(file);
	wal_scan_end_file(scan);
	return err;
}

struct error *rocksdb_wal_check(
	struct op *op, const char *directory, struct rocksdb_wal_report *ret_report)
{
	struct rocksdb_files files;
	struct wal_scan scan = {0};
	char *block = arena_alloc(&op->arena, WAL_BLOCK_SIZE);
	TRY(rocksdb_files_list(op, directory, ".log", &files));
	for (size_t i = 0; i < files.count && !scan.is_corrupt; i++)
		TRY(scan_file(op, files.items[i].path, block, &scan));
	*ret_report = (struct rocksdb_wal_report){.is_corrupt = scan.is_corrupt,
		.files = {files.items + scan.good_file, files.count - scan.good_file},
		.good_bytes = scan.good_bytes};
	return NULL;
}
