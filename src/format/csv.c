#include "format/csv.h"

#include "base/buf.h"

struct slice csv_trim(struct slice text)
{
	static const struct slice blanks[] = {SLICE_INIT("\u00a0"), SLICE_INIT("\u200b"),
		SLICE_INIT("\u202f"), SLICE_INIT("\ufeff")};
	for (size_t before = SIZE_MAX; text.len < before;) {
		before = text.len;
		text = slice_trim(text);
		for (size_t i = 0; i < ARRAY_SIZE(blanks); i++) {
			if (slice_starts_with(text, blanks[i]))
				text = slice_from(text, blanks[i].len);
			if (slice_ends_with(text, blanks[i]))
				text.len -= blanks[i].len;
		}
	}
	return text;
}

static bool skip(struct csv *csv, char wanted)
{
	if (!csv->rest.len || AT(csv->rest, 0) != wanted)
		return false;
	csv->rest = slice_from(csv->rest, 1);
	csv->lines += wanted == '\n';
	return true;
}

static struct slice read_plain(struct csv *csv)
{
	struct slice text = csv->rest;
	size_t end = 0;
	while (end < text.len && AT(text, end) != csv->separator && AT(text, end) != '\n')
		end++;
	csv->rest = slice_from(text, end);
	return csv_trim(slice_range(text, 0, end));
}

/* False: the closing quote is missing, or text follows it. */
static bool read_quoted(struct arena *arena, struct csv *csv, struct slice *ret_cell)
{
	struct buf cell = buf_in(arena);
	for (;;) {
		size_t end = slice_find_char(csv->rest, '"');
		if (end == csv->rest.len)
			return false;
		for (size_t i = 0; i < end; i++)
			csv->lines += AT(csv->rest, i) == '\n';
		buf_append(&cell, slice_range(csv->rest, 0, end));
		csv->rest = slice_from(csv->rest, end + 1);
		if (!skip(csv, '"'))
			break;
		buf_append_char(&cell, '"');
	}
	*ret_cell = buf_as_slice(&cell);
	return !read_plain(csv).len;
}

struct error *csv_next(struct op *op, struct csv *csv, struct csv_record *ret_record)
{
	size_t index = 0;
	ret_record->line = csv->lines + 1;
	ret_record->count = 0;
	do {
		struct slice cell;
		while (skip(csv, ' '))
			;
		if (!skip(csv, '"'))
			cell = read_plain(csv);
		else if (!read_quoted(&op->arena, csv, &cell))
			return op_fail(op, ERR_INVALID,
				"line %zu: a cell begins with a quote, but does not end with one",
				ret_record->line);
		if (index < CSV_CELLS_MAX)
			ret_record->cells[index++] = cell;
		else if (cell.len)
			return op_fail(op, ERR_INVALID, "line %zu has more than %d cells",
				ret_record->line, CSV_CELLS_MAX);
		if (cell.len)
			ret_record->count = index;
	} while (skip(csv, csv->separator));
	skip(csv, '\n');
	return NULL;
}

#define TITLE_LINES_MAX 20

bool csv_find_header(struct op *op, struct slice text, csv_header_reader read, void *context)
{
	for (size_t lines = 0; text.len && lines < TITLE_LINES_MAX; lines++) {
		for (const char *separator = ",;\t|"; *separator; separator++) {
			struct arena_mark mark = arena_mark(&op->arena);
			if (read(op, (struct csv){text, *separator, lines}, context))
				return true;
			arena_release(&op->arena, mark);
		}
		text = slice_from(text, slice_find_char(text, '\n') + 1);
	}
	return false;
}

bool csv_records_equal(const struct csv_record *a, const struct csv_record *b)
{
	bool is_same = a->count == b->count;
	for (size_t i = 0; is_same && i < a->count; i++)
		is_same = slice_equal(a->cells[i], b->cells[i]);
	return is_same;
}
