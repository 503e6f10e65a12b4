#pragma once

/* Encodes a C struct as a stored row, from one declaration of its columns. The encoding is the
 * number of columns followed by each column. Columns can therefore be added at the end: in an older
 * row they read as zero. The functions are pure. */

#include "base/buf.h"
#include "base/op.h"

enum column_type {
	COLUMN_U8,
	COLUMN_U16,
	COLUMN_U32,
	COLUMN_U64,
	COLUMN_UUID,  /* struct uuid, or one of the id types */
	COLUMN_BYTES, /* struct slice */
	COLUMN_TEXT,  /* struct slice, UTF-8 */
};

struct column {
	const char *name;
	enum column_type type;
	uint16_t offset;
	/* For a last column of COLUMN_U64: 0 is not stored, so such a row keeps the bytes that
	 * earlier releases write and compare. */
	bool is_optional;
};

struct row_type {
	const char *name;
	size_t size;
	const struct column *columns;
	size_t column_count;
};

#define COLUMN(struct_tag, member, column_type)               \
	{                                                     \
		.name = #member, .type = (column_type),       \
		.offset = offsetof(struct struct_tag, member) \
	}
#define OPTIONAL_COLUMN(struct_tag, member)                                        \
	{                                                                          \
		.name = #member, .type = COLUMN_U64,                               \
		.offset = offsetof(struct struct_tag, member), .is_optional = true \
	}
#define ROW_TYPE(struct_tag, column_array)                                                         \
	{                                                                                          \
		.name = #struct_tag, .size = sizeof(struct struct_tag), .columns = (column_array), \
		.column_count = ARRAY_SIZE(column_array)                                           \
	}

/* A stored row may start with a checksum (engine/checksum.h), which the decoder skips. Its marker
 * is not a valid column count, and no single bit flip makes it one. */
#define ROW_CHECKSUM_MARK 0xe6
#define ROW_CHECKSUM_SIZE 5
#define ROW_MAX_COLUMNS 63

static inline bool row_has_checksum(struct slice stored)
{
	return stored.len && (uint8_t)AT(stored, 0) == ROW_CHECKSUM_MARK;
}

static inline bool row_may_be_unsealed(struct slice stored)
{
	return stored.len && (uint8_t)AT(stored, 0) <= ROW_MAX_COLUMNS;
}

/* Appends the encoding of *row. */
void row_encode(const struct row_type *type, const void *row, struct buf *out);
struct slice row_encode_in(struct arena *arena, const struct row_type *type, const void *row);

/* Fills *ret_row, whose slices point into `bytes`. ERR_CORRUPT: the encoding is invalid. */
MUST_CHECK struct error *row_decode(
	struct op *op, const struct row_type *type, struct slice bytes, void *ret_row);

/* True when the first `count` columns of two encodings hold the same values. Undecodable: false. */
bool row_columns_equal(const struct row_type *type, size_t count, struct slice a, struct slice b);

/* Defines the row type of a struct from its columns. */
#define ROW(variable, struct_tag, ...)                                     \
	static const struct column struct_tag##_columns[] = {__VA_ARGS__}; \
	const struct row_type variable = ROW_TYPE(struct_tag, struct_tag##_columns)
