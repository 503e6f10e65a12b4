/* Other systems export users under many column titles, so a title is reduced to its letters and
 * digits and looked up in a table of synonyms. Unknown columns are listed as ignored. Two columns
 * with the same meaning are an error, because either one could be the intended one. A fault in a
 * row's values is stored with that row and does not end the parse, so that one run can report all
 * such rows. */

#include "format/user_sheet.h"

#include "base/buf.h"
#include "base/quantity.h"
#include "base/text_file.h"
#include "format/csv.h"
#include "format/text/charset.h"

#define NAME_MAX_BYTES 500
/* A quota without a unit must be at least this, because a smaller number is unlikely to mean
 * bytes. */
#define BARE_QUOTA_MIN 1000000

enum sheet_column {
	ADDRESS,
	LOGIN,
	NAME,
	FIRST_NAME,
	LAST_NAME,
	PASSWORD,
	HASH,
	QUOTA,
	ENABLED,
	DISABLED,
	ALIASES,
	PROXIES,
	TARGETS,
	STATUS,
	HASH_FUNCTION,
	INVITE_TO,
	COLUMN_COUNT
};

static const char *const titles[COLUMN_COUNT] = {
	[ADDRESS] = "email emailaddress mail address primaryemail",
	[LOGIN] = "user username login userprincipalname",
	[NAME] = "name fullname displayname",
	[FIRST_NAME] = "firstname givenname",
	[LAST_NAME] = "lastname surname familyname",
	[PASSWORD] = "password",
	[HASH] = "passwordhash hash",
	[QUOTA] = "quota",
	[ENABLED] = "enabled active",
	[DISABLED] = "disabled blockcredential",
	[ALIASES] = "aliases alias",
	[PROXIES] = "proxyaddresses",
	[TARGETS] = "targets target members goto destination",
	[STATUS] = "statusreadonly",
	[HASH_FUNCTION] = "passwordhashfunction",
	[INVITE_TO] = "inviteto",
};

struct layout {
	struct csv csv; /* after the header */
	struct csv_record header;
	size_t positions[COLUMN_COUNT]; /* from 1; 0: absent */
	struct slice repeated;          /* a title that means the same as an earlier one */
};

static bool is_one_of(struct slice word, const char *words)
{
	struct slice rest = slice_from_cstr(words), one;
	while (slice_split(&rest, ' ', &one))
		if (slice_equal_nocase(one, word))
			return true;
	return false;
}

/* ---- The header ---- */

static enum sheet_column column_called(struct slice title)
{
	char letters[32] = "";
	size_t len = 0;
	for (size_t i = 0; i < title.len && len < sizeof(letters); i++)
		if (ascii_is_alpha(AT(title, i)) || ascii_is_digit(AT(title, i)) ||
			AT(title, i) == ':')
			letters[len++] = AT(title, i);
	enum sheet_column column = ADDRESS;
	while (column < COLUMN_COUNT && !is_one_of(slice_of(letters, len), titles[column]))
		column++;
	return column;
}

/* Google Workspace adds remarks such as "[Required]". */
static enum sheet_column column_titled(struct slice title)
{
	enum sheet_column column = column_called(title);
	return column < COLUMN_COUNT
		       ? column
		       : column_called(slice_range(title, 0, slice_find_char(title, '[')));
}

/* In Microsoft 365's file, "Address" is the street, and "City" follows it. */
static bool is_postal(const struct csv_record *header, size_t at)
{
	bool has_city = false;
	if (!slice_equal_nocase(csv_trim(header->cells[at]), SLICE("address")))
		return false;
	for (size_t i = 0; i < header->count; i++)
		has_city |= slice_equal_nocase(csv_trim(header->cells[i]), SLICE("city"));
	for (size_t i = 0; has_city && i < header->count; i++)
		if (i != at && column_titled(header->cells[i]) <= LOGIN)
			return true;
	return false;
}

static bool read_header(struct op *op, struct csv csv, void *context)
{
	struct layout *layout = context;
	*layout = (struct layout){.csv = csv};
	size_t *positions = layout->positions;
	if (csv_next(op, &layout->csv, &layout->header))
		return false;
	for (size_t i = 0; i < layout->header.count; i++) {
		enum sheet_column column = column_titled(layout->header.cells[i]);
		if (column == COLUMN_COUNT || is_postal(&layout->header, i))
			continue;
		if (positions[column])
			layout->repeated = layout->header.cells[i];
		positions[column] = i + 1;
	}
	if (!positions[ADDRESS])
		positions[ADDRESS] = positions[LOGIN];
	positions[LOGIN] = 0;
	if (!positions[ADDRESS] && positions[TARGETS]) {
		positions[ADDRESS] = positions[ALIASES];
		positions[ALIASES] = 0;
	}
	return positions[ADDRESS] && layout->header.count > 1;
}

/* A passwd-file may describe its fields in a comment, and has a colon in its first entry. */
bool user_sheet_is_recognised(struct op *op, struct slice text)
{
	struct layout layout;
	if (!csv_find_header(op, text, read_header, &layout))
		return false;
	struct slice first = layout.header.cells[0];
	return !slice_starts_with(first, SLICE("#")) && slice_find_char(first, ':') == first.len;
}

static void list_ignored(struct arena *arena, const struct layout *layout, struct user_sheet *sheet)
{
	for (size_t i = 0; i < layout->header.count; i++) {
		bool is_read = false;
		for (size_t column = 0; column < COLUMN_COUNT; column++)
			is_read |= layout->positions[column] == i + 1;
		if (!is_read && layout->header.cells[i].len)
			*ARENA_PUSH(arena, sheet->ignored, sheet->ignored_count) =
				layout->header.cells[i];
	}
}

/* ---- Rows ---- */

static struct slice cell_of(
	const struct layout *layout, const struct csv_record *record, enum sheet_column column)
{
	size_t position = layout->positions[column];
	struct slice cell =
		position && position <= record->count ? record->cells[position - 1] : SLICE_NONE;
	if (!cell.len || slice_equal(cell, SLICE("NULL")) || slice_equal(cell, SLICE("\\N")))
		return SLICE("");
	/* What Google Workspace exports in place of every password. */
	if (column == PASSWORD && slice_equal(cell, SLICE("****")))
		return SLICE("");
	return column == PASSWORD ? cell : csv_trim(cell);
}

static struct slice name_of(struct arena *arena, const struct slice *cells)
{
	struct slice given = cells[NAME];
	struct buf name = buf_in(arena);
	if (!given.len)
		given = slice_trim(slice_printf(arena, SLICE_FMT " " SLICE_FMT,
			SLICE_ARG(cells[FIRST_NAME]), SLICE_ARG(cells[LAST_NAME])));
	for (size_t i = 0; i < given.len; i++)
		buf_append_char(&name, (char)((uint8_t)AT(given, i) < ' ' ? ' ' : AT(given, i)));
	return buf_as_slice(&name);
}

static struct error *read_flag(struct op *op, struct slice cell, bool *inout_flag)
{
	if (!cell.len)
		return NULL;
	*inout_flag = is_one_of(cell, "yes y true t 1");
	if (*inout_flag || is_one_of(cell, "no n false f 0"))
		return NULL;
	return op_fail(op, ERR_INVALID, "enabled and disabled must be yes or no");
}

static struct error *read_quota(struct op *op, struct slice cell, uint64_t *ret_bytes)
{
	if (!cell.len)
		return NULL;
	TRY(quantity_parse_size(op, cell, 1, ret_bytes));
	if (*ret_bytes && *ret_bytes < BARE_QUOTA_MIN && ascii_is_digit(AT(cell, cell.len - 1)))
		return op_fail(op, ERR_INVALID,
			"the quota " SLICE_FMT " needs a unit, such as MB or GB", SLICE_ARG(cell));
	return NULL;
}

static struct error *read_row(struct op *op, const struct layout *layout,
	const struct csv_record *record, struct sheet_row *row)
{
	struct slice cells[COLUMN_COUNT];
	bool is_enabled = true;
	for (enum sheet_column column = ADDRESS; column < COLUMN_COUNT; column++)
		cells[column] = cell_of(layout, record, column);
	*row = (struct sheet_row){.line = record->line};
	/* Report such a row without its address and name. Its cells may have shifted, so these
	 * could contain part of a password. */
	if (record->count > layout->header.count)
		return op_fail(op, ERR_INVALID,
			"the row has more cells than the header; quote a cell that contains the "
			"separator");
	*row = (struct sheet_row){.line = record->line,
		.address = cells[ADDRESS],
		.name = name_of(&op->arena, cells),
		.password = cells[PASSWORD],
		.hash = cells[HASH],
		.invite_to = cells[INVITE_TO],
		.aliases = cells[ALIASES],
		.proxies = cells[PROXIES],
		.targets = cells[TARGETS]};
	if (!row->address.len)
		return op_fail(op, ERR_INVALID, "the address is missing");
	if (row->name.len > NAME_MAX_BYTES)
		return op_fail(op, ERR_INVALID, "the name is longer than %d bytes", NAME_MAX_BYTES);
	if (!!row->password.len + !!row->hash.len + !!row->targets.len > 1)
		return op_fail(op, ERR_INVALID,
			"a row may have only one of a password, a password hash and targets");
	if (row->password.len && cells[HASH_FUNCTION].len)
		return op_fail(
			op, ERR_INVALID, "the password is a hash; name its column password_hash");
	TRY(read_flag(op, cells[ENABLED], &is_enabled));
	TRY(read_flag(op, cells[DISABLED], &row->is_disabled));
	row->is_disabled |= !is_enabled || is_one_of(cells[STATUS], "suspended archived");
	return read_quota(op, cells[QUOTA], &row->quota_bytes);
}

static struct error *read_rows(struct op *op, struct layout *layout, struct user_sheet *sheet)
{
	while (layout->csv.rest.len) {
		struct csv_record record;
		TRY(csv_next(op, &layout->csv, &record));
		if (!record.count || csv_records_equal(&record, &layout->header))
			continue;
		if (sheet->count == USER_SHEET_ROWS_MAX)
			return op_fail(op, ERR_INVALID, "the file has more than %d rows; split it",
				USER_SHEET_ROWS_MAX);
		struct sheet_row *row = ARENA_PUSH(&op->arena, sheet->rows, sheet->count);
		row->err = read_row(op, layout, &record, row);
	}
	return sheet->count ? NULL
			    : op_fail(op, ERR_INVALID, "the file has no rows below its header");
}

struct error *user_sheet_decode(
	struct op *op, struct slice bytes, struct user_sheet *ret_sheet, struct slice *ret_text)
{
	struct slice text;
	if (bytes.len > USER_SHEET_BYTES_MAX)
		return op_fail(op, ERR_INVALID, "the file is larger than 16 MiB; split it");
	TRY(text_decode(op, bytes, &text));
	if (slice_find_char(text, '\0') < text.len)
		return op_fail(
			op, ERR_INVALID, "the file is not text; save the spreadsheet as CSV");
	*ret_sheet = (struct user_sheet){.is_charset_guessed = !utf8_is_valid(text)};
	*ret_text = ret_sheet->is_charset_guessed
			    ? charset_decode(&op->arena, SLICE("windows-1252"), text)
			    : text;
	return NULL;
}

struct error *user_sheet_parse(struct op *op, struct slice bytes, struct user_sheet *ret_sheet)
{
	struct layout layout;
	struct slice text;
	TRY(user_sheet_decode(op, bytes, ret_sheet, &text));
	if (!csv_find_header(op, text, read_header, &layout))
		return op_fail(op, ERR_INVALID,
			"the file needs a header row that names its columns, such as "
			"Email,Name,Password");
	if (layout.repeated.len)
		return op_fail(op, ERR_INVALID,
			"line %zu: the column \"" SLICE_FMT
			"\" means the same as an earlier one; remove one of them",
			layout.header.line, SLICE_ARG(layout.repeated));
	ret_sheet->has_hashes = layout.positions[HASH];
	ret_sheet->is_postfix =
		layout.positions[TARGETS] &&
		slice_equal_nocase(csv_trim(layout.header.cells[layout.positions[TARGETS] - 1]),
			SLICE("goto"));
	list_ignored(&op->arena, &layout, ret_sheet);
	return read_rows(op, &layout, ret_sheet);
}

bool user_sheet_next_address(struct slice *rest, struct slice *ret_address)
{
	while (rest->len) {
		size_t end = 0;
		while (end < rest->len && !strchr(",; \t\n", AT(*rest, end)))
			end++;
		*ret_address = csv_trim(slice_range(*rest, 0, end));
		*rest = slice_from(*rest, end + 1);
		if (ret_address->len)
			return true;
	}
	return false;
}

bool user_sheet_next_proxy(struct slice *rest, struct slice *ret_address)
{
	const struct slice type = SLICE("smtp:");
	while (rest->len && !slice_starts_with_nocase(*rest, type))
		*rest = slice_from(*rest, 1);
	if (!rest->len)
		return false;
	*rest = slice_from(*rest, type.len);

	/* Exports separate the entries in different ways, so an address ends at the first character
	 * that cannot be part of a domain. */
	size_t end = 0;
	for (bool is_in_domain = false; end < rest->len; end++) {
		const char c = AT(*rest, end);
		const bool fits_domain =
			ascii_is_alpha(c) || ascii_is_digit(c) || c == '.' || c == '-' || c & 0x80;
		if ((is_in_domain && !fits_domain) ||
			slice_starts_with_nocase(slice_from(*rest, end), type))
			break;
		is_in_domain |= c == '@';
	}
	*ret_address = csv_trim(slice_range(*rest, 0, end));
	*rest = slice_from(*rest, end);
	return true;
}
