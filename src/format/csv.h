#pragma once

/* Reads the records of CSV (RFC 4180) from UTF-8 text with LF line ends. Pure. */

#include "base/op.h"

#define CSV_CELLS_MAX 256

struct csv {
	struct slice rest;
	char separator;
	size_t lines; /* read so far */
};

struct csv_record {
	size_t line; /* on which it begins, from 1 */
	struct slice cells[CSV_CELLS_MAX];
	size_t count; /* up to the last that is not empty */
};

/* Spaces around a cell count only inside quotes. ERR_INVALID names the line. */
MUST_CHECK struct error *csv_next(struct op *op, struct csv *csv, struct csv_record *ret_record);
/* Finds the header among the first lines, and so skips titles. The separator is the one with which
 * `read` accepts a line; `csv` begins at that line. */
typedef bool (*csv_header_reader)(struct op *op, struct csv csv, void *context);
bool csv_find_header(struct op *op, struct slice text, csv_header_reader read, void *context);
/* Files that were joined repeat their header, which this finds. */
bool csv_records_equal(const struct csv_record *a, const struct csv_record *b);
/* Also removes the invisible characters that come with text copied from a web page. */
struct slice csv_trim(struct slice text);
