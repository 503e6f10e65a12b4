#pragma once

/* The declaration of a stored table: its keys, its rows, and how it is written. Engines work from
 * these declarations, and know no particular table. */

#include "storage/schema/row.h"

enum table_kind {
	/* Only ever written by CAS on its static row; rows have no versions. */
	TABLE_CAS,
	/* Never written by CAS. Each row carries a version (microseconds): the higher one wins,
	 * whatever the order of arrival; at equal versions a delete beats an insert. */
	TABLE_PLAIN,
};

enum key_part_type {
	KEY_U8,
	KEY_U32,
	KEY_U64,
	KEY_UUID,
	KEY_BYTES, /* 32 bytes, or of any length in the last part */
};

struct key_part {
	const char *name;
	enum key_part_type type;
};

#define TABLE_MAX_ROW_KINDS 7
#define TABLE_MAX_KEY_PARTS 3

struct table {
	const char *name;
	uint8_t id; /* stored on disk, so never reuse one; 10 is retired */
	enum table_kind kind;
	struct key_part partition[TABLE_MAX_KEY_PARTS];
	/* The row's key after its kind byte, by kind; a table of one kind uses kind 0. */
	struct key_part row_key[TABLE_MAX_ROW_KINDS][TABLE_MAX_KEY_PARTS];
	const struct row_type *static_row;
	const struct row_type *rows[TABLE_MAX_ROW_KINDS];
	size_t condition_columns; /* a CAS compares this many leading columns of the static row */
	uint32_t ttl_s;           /* rows expire this long after they are written; 0: never */
	/* Read repair must be off, because copying part of a partition to a replica would create a
	 * state that no commit produced. */
	bool no_read_repair;
	/* Each partition has a home data centre, whose replicas alone decide a CAS. */
	bool has_home;
	/* The rows have many KiB, and are stored apart from small ones. A delete does not compare
	 * its version with the row's on every engine, so a key must not be reused for other data.
	 */
	bool large_values;
	/* Rows are deleted soon after they are written, and one that reappears is harmless. So
	 * tombstones are kept only briefly. */
	bool short_lived;
	/* The table has no home data centre, and its changes must reach every data centre:
	 * engine/unsent.h. A CAS table may then have only static rows. */
	bool is_global;
	/* A scan may cross any number of deleted rows. Cassandra then stores a delete as an
	 * expiring row, which does not count towards its tombstone limit. Plain tables only. */
	bool has_many_deletes;
};

/* A row's key within its partition: a kind byte, then the parts, big-endian, so that keys sort as
 * their values. The static row has the empty key. */
struct row_key {
	struct slice bytes;
};

/* Returns the table with this id, or NULL. */
const struct table *table_by_id(uint8_t id);
const struct table *const *table_all(size_t *ret_count);
