#pragma once

/* Distinguishes a torn tail from corruption in the bytes of RocksDB's write-ahead log (WAL). No
 * recovery mode of the library does that: see decision 60 in docs/decisions.
 *
 * Damage is corruption if a valid write follows it, or if one flipped bit explains it. Any other
 * damage is a torn tail: the last write, which a power cut interrupted before it was synced. */

#include "base/op.h"

#define WAL_BLOCK_SIZE 32768

/* Zero-initialise it, then pass it every block of every log file, oldest first. */
struct wal_scan {
	bool is_damaged;
	bool is_corrupt;
	/* The end of the last complete write before the first damage. */
	size_t good_file; /* index in the order of scanning */
	uint64_t good_bytes;

	uint64_t offset;  /* the offset of the next block in the current file */
	bool is_in_write; /* a write has begun and its last fragment is still to come */
};

/* Scans one block of at most WAL_BLOCK_SIZE bytes. Only the last block of a file may be shorter. */
void wal_scan_block(struct wal_scan *scan, struct slice block);
void wal_scan_end_file(struct wal_scan *scan);
