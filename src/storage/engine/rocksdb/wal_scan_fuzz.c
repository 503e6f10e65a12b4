/* Fuzzes the WAL parser: the point where salvage would cut the log lies within the log. */

#include "storage/engine/rocksdb/wal_scan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct wal_scan scan = {0};
	for (size_t at = 0; at < size; at += WAL_BLOCK_SIZE)
		wal_scan_block(
			&scan, slice_of(data + at, MIN_OF(size - at, (size_t)WAL_BLOCK_SIZE)));
	wal_scan_end_file(&scan);
	if (scan.good_bytes > size || (scan.is_corrupt && !scan.is_damaged))
		__builtin_trap();
	return 0;
}
