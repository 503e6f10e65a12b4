#pragma once

/* Checks the write-ahead log (WAL) files of a store that is not open. */

#include "storage/engine/rocksdb/rocksdb_files.h"

struct rocksdb_wal_report {
	bool is_corrupt; /* a torn tail is not corruption */
	/* If the WAL is corrupt, these fields give the damaged file and all later ones, and how
	 * much of the damaged file is intact. */
	struct rocksdb_files files;
	uint64_t good_bytes;
};

MUST_CHECK struct error *rocksdb_wal_check(
	struct op *op, const char *directory, struct rocksdb_wal_report *ret_report);
