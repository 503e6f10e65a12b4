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
	size_t line; /* the line on which the record begins, from 1 */
	struct slice cells[CSV_CELLS_MAX];
	size_t count; /* the number of cells, without empty ones at the end */
};

/* Spaces around a cell count only inside quotes. ERR_INVALID names the line. */
MUST_CHECK struct error *csv_next(struct op *op, struct csv *csv, struct csv_record *ret_record);
/* csv_find_header() tries the first lines with each possible separator, until `read` accepts one as
 * the header. That skips title lines. The `csv` passed to `read` begins at the line being tried. */
typedef bool (*csv_header_reader)(struct op *op, struct csv csv, void *context);
bool csv_find_header(struct op *op, struct slice text, csv_header_reader read, void *context);
/* Compares two records, to recognise the repeated header in concatenated files. */
bool csv_records_equal(const struct csv_record *a, const struct csv_record *b);
/* Trims white space, and the invisible characters that come with text copied from a web page. */
struct slice csv_trim(struct slice text);
