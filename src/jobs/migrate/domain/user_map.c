#include "jobs/migrate/domain/user_map.h"

#include "base/ascii.h"
#include "format/csv.h"
#include "format/user_sheet.h"

#define NAME_MAX_BYTES 320

static bool has_char(struct slice text, char c)
{
	return slice_find_char(text, c) < text.len;
}

static char first_separator(struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		if (has_char(SLICE(",;\t|"), AT(text, i)))
			return AT(text, i);
	return ',';
}

static bool is_name(struct slice name)
{
	return name.len && name.len <= NAME_MAX_BYTES && !ascii_has_control(name);
}

static bool is_known_title(struct slice title)
{
	static const char *const words[] = {"new", "target", "destination", "to", "old", "source",
		"from", "name", "address", "email", "e-mail", "mailbox", "mail", "user", "login",
		"account", "upn", "principal", "primary", "smtp", " ", "_", "-"};
	struct slice rest = title;
	for (size_t i = 0; i < ARRAY_SIZE(words);)
		if (slice_starts_with_nocase(rest, slice_from_cstr(words[i]))) {
			rest = slice_from(rest, strlen(words[i]));
			i = 0;
		} else {
			i++;
		}
	return !rest.len;
}

/* Matches only a whole word, because a mistyped first row such as "newman,paul" must not be taken
 * for titles that reverse the columns. */
static bool starts_with_word(struct slice title, struct slice word)
{
	return slice_starts_with_nocase(title, word) &&
	       (is_known_title(title) || AT(title, word.len) < 'a' || AT(title, word.len) > 'z');
}

/* Returns 1 for a title that means the new address, -1 for the old name, and 0 for any other. */
static int side_of(struct slice title)
{
	if (starts_with_word(title, SLICE("new")) || starts_with_word(title, SLICE("target")) ||
		starts_with_word(title, SLICE("destination")) ||
		slice_equal_nocase(title, SLICE("to")))
		return 1;
	return -(starts_with_word(title, SLICE("old")) ||
		 starts_with_word(title, SLICE("source")) ||
		 slice_equal_nocase(title, SLICE("from")));
}

/* Like side_of(), but the whole title must match, so that further columns such as "New password"
 * and "Newsletter" are not taken for the new address. */
static int exact_side_of(struct slice title)
{
	return is_known_title(title) ? side_of(title) : 0;
}

struct layout {
	struct csv csv;           /* positioned at the first user's row */
	struct csv_record header; /* has no cells if the file has no header */
	size_t columns, old_at, new_at;
};

static bool read_exact_header(struct op *op, struct csv csv, void *context)
{
	struct layout *layout = context;
	size_t olds = 0, news = 0;
	*layout = (struct layout){csv};
	if (csv_next(op, &layout->csv, &layout->header))
		return false;

	layout->columns = layout->header.count;
	for (size_t i = 0; i < layout->columns; i++) {
		const int side = exact_side_of(csv_trim(layout->header.cells[i]));
		if (side < 0 && !olds++)
			layout->old_at = i;
		if (side > 0 && !news++)
			layout->new_at = i;
	}
	return olds == 1 && news == 1;
}

/* Returns the offset of the first line with an address, or else the end of the text. A cell with a
 * space is no address, because a title may mention an address. */
static size_t find_first_user(struct slice text)
{
	size_t at = 0;
	for (struct slice rest = text, line; slice_split(&rest, '\n', &line); at += line.len + 1) {
		struct slice cells = line, cell;
		while (slice_split(&cells, first_separator(line), &cell))
			if (has_char(cell, '@') && !has_char(csv_trim(cell), ' '))
				return at;
	}
	return text.len;
}

/* Reads a file that lacks the exact titles of both columns. Its header is the last line before the
 * first address. */
static struct error *read_loose_header(
	struct op *op, struct slice text, size_t first_user, struct layout *layout)
{
	struct csv_record record = {0};
	bool is_below_title = false;
	struct csv csv = {
		text, first_separator(slice_from(text, first_user < text.len ? first_user : 0))};
	*layout = (struct layout){csv};
	while (csv.rest.len && text.len - csv.rest.len < first_user &&
		(first_user < text.len || !layout->columns)) {
		TRY(csv_next(op, &csv, &record));
		if (record.count && !slice_starts_with_nocase(record.cells[0], SLICE("sep="))) {
			is_below_title |= layout->columns &&
					  !slice_starts_with(layout->header.cells[0], SLICE("#"));
			*layout = (struct layout){csv, record, record.count};
		}
		layout->csv = csv;
	}

	/* A mistyped first address must not pass for the header, or its user would be left out. */
	if (is_below_title && layout->columns == 1 &&
		!is_known_title(csv_trim(layout->header.cells[0])))
		return op_fail(op, ERR_INVALID,
			"line %zu is neither an address nor a title such as \"address\"",
			layout->header.line);
	if (layout->columns <= 1) {
		TRY(csv_next(op, &csv, &record));
		/* A single title above two columns is not accepted, because it may be a row that
		 * has lost its address, or may state the columns' order. */
		layout->columns = layout->columns ? 1 : MIN_OF(record.count, (size_t)2);
		layout->new_at = layout->columns == 2;
		return NULL;
	}

	/* The titles decide the order of the columns, because the wrong order could give one user
	 * another's mail. */
	const int first = side_of(csv_trim(layout->header.cells[0])),
		  second = side_of(csv_trim(layout->header.cells[1]));
	if (layout->columns > 2 || first == second)
		return op_fail(op, ERR_INVALID,
			"line %zu does not say which column has the old names; use the titles "
			"\"old\" and \"new\", each once",
			layout->header.line);
	layout->old_at = first > second;
	layout->new_at = first < second;
	return NULL;
}

static struct slice cell_at(const struct csv_record *record, size_t at)
{
	return at < record->count ? csv_trim(record->cells[at]) : SLICE_NONE;
}

struct error *user_map_parse(struct op *op, struct slice bytes, struct mapped_user **ret_users,
	size_t *ret_count, size_t *ret_doubtful_line)
{
	struct user_sheet unused;
	struct layout layout;
	struct slice text;
	*ret_users = NULL;
	*ret_count = *ret_doubtful_line = 0;
	TRY(user_sheet_decode(op, bytes, &unused, &text));
	const size_t first_user = find_first_user(text);
	if (!csv_find_header(op, text, read_exact_header, &layout) ||
		text.len - layout.csv.rest.len > first_user)
		TRY(read_loose_header(op, text, first_user, &layout));
	if (!is_known_title(cell_at(&layout.header, layout.new_at)) ||
		!is_known_title(cell_at(&layout.header, layout.old_at)))
		*ret_doubtful_line = layout.header.line;

	while (layout.csv.rest.len) {
		struct csv_record record;
		TRY(csv_next(op, &layout.csv, &record));
		const struct mapped_user user = {cell_at(&record, layout.old_at),
			cell_at(&record, layout.new_at), record.line};
		if (!record.count || csv_records_equal(&record, &layout.header))
			continue;

		if (record.count > layout.columns || !is_name(user.old_name) ||
			!is_name(user.address))
			return op_fail(op, ERR_INVALID, "line %zu must have %s", record.line,
				layout.columns == 1 ? "one address, unless a header has the titles "
						      "\"old\" and \"new\""
						    : "the old name and the new address, and no "
						      "cell without a title");
		if (*ret_count == USER_SHEET_ROWS_MAX)
			return op_fail(op, ERR_INVALID, "the file has more than %d users",
				USER_SHEET_ROWS_MAX);
		*ARENA_PUSH(&op->arena, *ret_users, *ret_count) = user;
	}
	return *ret_count ? NULL : op_fail(op, ERR_INVALID, "the file names no user");
}
