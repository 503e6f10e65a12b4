/* Implements migrate/domain/user_map.h. */

#include "jobs/migrate/domain/user_map.h"

#include "format/csv.h"
#include "format/user_sheet.h"

#define NAME_MAX_BYTES 320

static bool has_char(struct slice text, char c)
{
	return slice_find_char(text, c) < text.len;
}

/* Excel may name the separator in a line of its own. Otherwise it is the first that occurs. */
static struct csv begin(struct slice text)
{
	const size_t line_end = slice_find_char(text, '\n');
	if (slice_starts_with_nocase(text, SLICE("sep=")) && line_end == strlen("sep=,"))
		return (struct csv){slice_from(text, line_end + 1), AT(text, line_end - 1), 1};
	for (size_t i = 0; i < text.len; i++)
		if (has_char(SLICE(",;\t"), AT(text, i)))
			return (struct csv){text, AT(text, i)};
	return (struct csv){text, ','};
}

static bool is_name(struct slice name)
{
	for (size_t i = 0; i < name.len; i++)
		if ((uint8_t)AT(name, i) < ' ' || AT(name, i) == 0x7f)
			return false;
	return name.len && name.len <= NAME_MAX_BYTES;
}

static bool is_header(const struct csv_record *record)
{
	for (size_t i = 0; i < record->count; i++)
		if (has_char(record->cells[i], '@'))
			return false;
	return true;
}

/* 1 for a title that means the new address, -1 for the old name, and 0 for any other. */
static int side_of(struct slice title)
{
	if (slice_starts_with_nocase(title, SLICE("new")) ||
		slice_starts_with_nocase(title, SLICE("target")) ||
		slice_starts_with_nocase(title, SLICE("destination")) ||
		slice_equal_nocase(title, SLICE("to")))
		return 1;
	return -(slice_starts_with_nocase(title, SLICE("old")) ||
		 slice_starts_with_nocase(title, SLICE("source")) ||
		 slice_equal_nocase(title, SLICE("from")));
}

struct error *user_map_parse(
	struct op *op, struct slice bytes, struct mapped_user **ret_users, size_t *ret_count)
{
	struct csv_record record;
	struct user_sheet unused;
	struct slice text;
	size_t columns = 0; /* of the first row */
	bool is_reversed = false;
	*ret_users = NULL;
	*ret_count = 0;
	TRY(user_sheet_decode(op, bytes, &unused, &text));

	for (struct csv csv = begin(text); csv.rest.len;) {
		TRY(csv_next(op, &csv, &record));
		if (!record.count)
			continue;
		const bool is_first = !columns;
		const struct slice first = csv_trim(record.cells[0]),
				   last = csv_trim(record.cells[record.count - 1]);
		if (is_first)
			columns = record.count;
		if (is_first && columns <= 2 && is_header(&record)) {
			/* The wrong order could give one user another's mail. */
			if (columns == 2 && side_of(first) == side_of(last))
				return op_fail(op, ERR_INVALID,
					"line %zu does not say which column has the old names; use "
					"the titles \"old\" and \"new\"",
					record.line);
			is_reversed = side_of(first) > side_of(last);
			continue;
		}

		if (record.count > 2 || record.count != columns || !is_name(first) ||
			!is_name(last))
			return op_fail(op, ERR_INVALID, "line %zu must have %s", record.line,
				columns == 1
					? "one address"
					: "the old name and the new address, and nothing else");
		if (*ret_count == USER_SHEET_ROWS_MAX)
			return op_fail(op, ERR_INVALID, "the file has more than %d users",
				USER_SHEET_ROWS_MAX);
		*ARENA_PUSH(&op->arena, *ret_users, *ret_count) = (struct mapped_user){
			is_reversed ? last : first, is_reversed ? first : last, record.line};
	}
	return *ret_count ? NULL : op_fail(op, ERR_INVALID, "the file names no user");
}
