#include "format/postfix_table.h"

#include "base/ascii.h"
#include "base/buf.h"
#include "base/hash_map.h"

#define NAME_BYTES_MAX 320

static bool is_blank(char c)
{
	return c == ' ' || c == '\t' || c == '\r';
}

/* Where the first of the separators stands outside quotes. */
static size_t word_end(struct slice text, const char *separators)
{
	bool is_quoted = false;
	size_t end = 0;
	for (; end < text.len && (is_quoted || !strchr(separators, AT(text, end))); end++)
		is_quoted ^= AT(text, end) == '"';
	return end;
}

/* A line that begins with white space continues the entry, even after comments. */
static bool next_entry(
	struct arena *arena, struct slice *rest, size_t *lines, struct sheet_row *ret_row)
{
	struct buf entry = buf_in(arena);
	while (rest->len) {
		struct slice line = slice_range(*rest, 0, slice_find_char(*rest, '\n'));
		struct slice text = slice_trim(line);
		bool is_comment = !text.len || AT(text, 0) == '#';
		if (entry.len && !is_comment && !is_blank(AT(line, 0)))
			break;
		*rest = slice_from(*rest, line.len + 1);
		++*lines;
		if (is_comment)
			continue;
		if (entry.len)
			buf_append_char(&entry, ' ');
		else
			*ret_row = (struct sheet_row){.line = *lines};
		buf_append(&entry, text);
	}
	struct slice whole = buf_as_slice(&entry);
	if (!whole.len)
		return false;
	ret_row->address = slice_range(whole, 0, word_end(whole, ": \t"));
	struct slice value = slice_trim(slice_from(whole, ret_row->address.len));
	ret_row->targets = slice_from(value, slice_starts_with(value, SLICE(":")));
	return true;
}

static struct slice without_quotes(struct slice word)
{
	bool is_quoted = word.len > 1 && AT(word, 0) == '"' && AT(word, word.len - 1) == '"';
	return is_quoted ? slice_range(word, 1, word.len - 1) : word;
}

/* Removes a leading backslash and a trailing "@localhost", which both mean a local user of the old
 * server. */
static struct slice plain_address(struct slice word)
{
	const struct slice local = SLICE("@localhost");
	word = slice_from(word, slice_starts_with(word, SLICE("\\")));
	return slice_ends_with(word, local) ? slice_range(word, 0, word.len - local.len) : word;
}

/* Comments nest. 0: it is not closed. */
static size_t comment_end(struct slice text)
{
	size_t depth = 0;
	for (size_t i = 0; i < text.len; i++)
		if (AT(text, i) == '\\')
			i++;
		else if (AT(text, i) == '(')
			depth++;
		else if (AT(text, i) == ')' && !--depth)
			return i + 1;
	return 0;
}

/* Takes out "(comments)" and display names. As in Postfix, a name reaches from the previous comma
 * or ">" to the "<". */
static struct error *drop_names(struct op *op, struct slice rest, struct slice *ret_targets)
{
	struct buf out = buf_in(&op->arena);
	size_t name_start = 0;
	while ((rest = slice_trim(rest)).len) {
		char first = AT(rest, 0);
		size_t end;
		/* Ignore a "#" remark after the targets. Postfix does not take it for a comment,
		 * but its author did. */
		if (first == '#' && (rest.len == 1 || is_blank(AT(rest, 1))))
			break;
		if (first == '(') {
			if (!(end = comment_end(rest)))
				return op_fail(op, ERR_INVALID, "a \"(\" is not closed");
		} else if (first == '<') {
			if ((end = word_end(rest, ">") + 1) > rest.len)
				return op_fail(op, ERR_INVALID, "a \"<\" is not closed");
			out.len = name_start;
			buf_append(&out, slice_trim(slice_range(rest, 1, end - 1)));
		} else {
			end = MAX_OF(
				word_end(rest, first == '|' || first == ':' ? "," : ",(< \t"), 1);
			buf_append(&out, slice_range(rest, 0, end));
		}
		buf_append_char(&out, first == '<' || first == '|' || first == ':' ? ',' : ' ');
		if (strchr(",<|:", first))
			name_start = out.len;
		rest = slice_from(rest, end);
	}
	*ret_targets = buf_as_slice(&out);
	return NULL;
}

static struct error *read_targets(struct op *op, struct sheet_row *row)
{
	struct buf kept = buf_in(&op->arena), dropped = buf_in(&op->arena);
	TRY(drop_names(op, row->targets, &row->targets));
	for (struct slice rest = row->targets; (rest = slice_trim(rest)).len;) {
		bool is_command = AT(rest, 0) == '|' || AT(rest, 0) == ':';
		size_t end = word_end(rest, is_command ? "," : ", \t");
		struct slice word = without_quotes(slice_range(rest, 0, end));
		rest = slice_from(rest, end + 1);
		if (!word.len)
			continue;
		bool is_address =
			!strchr("|/:", AT(word, 0)) && slice_find_char(word, ' ') == word.len;
		struct buf *list = is_address ? &kept : &dropped;
		if (list->len)
			buf_append(list, SLICE(", "));
		buf_append(list, is_address ? plain_address(word) : word);
	}
	row->targets = buf_as_slice(&kept);
	row->dropped = buf_as_slice(&dropped);
	if (kept.len)
		return NULL;
	return dropped.len ? op_fail(op, ERR_INVALID,
				     "it leads only to " SLICE_FMT
				     "; commands, files and :include: cannot be targets",
				     SLICE_ARG(slice_range(row->dropped, 0, NAME_BYTES_MAX)))
			   : op_fail(op, ERR_INVALID, "it has no targets");
}

static struct error *check_row(struct op *op, struct hash_map *names, struct sheet_row *row)
{
	const struct sheet_row *first = hash_map_find(names, row->address);
	if (!row->address.len || row->address.len > NAME_BYTES_MAX)
		return op_fail(op, ERR_INVALID, "the name is missing or too long");
	if (AT(row->address, 0) == '/')
		return op_fail(op, ERR_INVALID, "it is a regular expression; use `pattern set`");
	if (first)
		return op_fail(op, ERR_INVALID,
			"line %zu has this name too, and Postfix uses only that one", first->line);
	hash_map_put(names, row->address, row);
	return read_targets(op, row);
}

/* Drops the lines that only declare a virtual domain, if an address in that domain implies it
 * anyway. It checks the other rows. */
static void keep_mappings(struct op *op, struct user_sheet *sheet)
{
	struct hash_map domains = {0}, names = {0};
	size_t count = 0;
	for (size_t i = 0; i < sheet->count; i++) {
		struct slice name = sheet->rows[i].address;
		struct slice domain = slice_from(name, slice_find_char(name, '@') + 1);
		if (domain.len)
			hash_map_put(&domains, domain, sheet);
	}
	for (size_t i = 0; i < sheet->count; i++) {
		if (hash_map_find(&domains, sheet->rows[i].address))
			continue;
		struct sheet_row *row = &sheet->rows[count++];
		*row = sheet->rows[i];
		row->err = check_row(op, &names, row);
	}
	sheet->count = count;
	hash_map_done(&names);
	hash_map_done(&domains);
}

struct error *postfix_table_parse(struct op *op, struct slice bytes, struct user_sheet *ret_sheet)
{
	struct sheet_row row;
	struct slice text;
	size_t lines = 0;
	if (slice_find_char(slice_range(bytes, 0, 4), '\0') == 0 &&
		slice_starts_with(slice_from(bytes, 12), SLICE("a\x15\x06")))
		return op_fail(op, ERR_INVALID,
			"the file is a compiled table; name its source, without .db");
	TRY(user_sheet_decode(op, bytes, ret_sheet, &text));
	ret_sheet->is_postfix = true;
	while (next_entry(&op->arena, &text, &lines, &row)) {
		if (ret_sheet->count == USER_SHEET_ROWS_MAX)
			return op_fail(op, ERR_INVALID,
				"the file has more than %d entries; split it", USER_SHEET_ROWS_MAX);
		row.address = ascii_lower_copy(&op->arena, without_quotes(row.address));
		*ARENA_PUSH(&op->arena, ret_sheet->rows, ret_sheet->count) = row;
	}
	keep_mappings(op, ret_sheet);
	return ret_sheet->count ? NULL : op_fail(op, ERR_INVALID, "the file has no entries");
}
