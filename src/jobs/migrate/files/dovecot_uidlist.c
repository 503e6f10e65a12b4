#include "jobs/migrate/files/dovecot_uidlist.h"

#include "base/buf.h"

#define WIDTH_MAX 70

static struct slice take_word(struct slice *rest)
{
	struct slice word = slice_range(*rest, 0, slice_find_char(*rest, ' '));
	*rest = slice_trim(slice_from(*rest, word.len));
	return word;
}

/* Parses the header: "1 UIDVALIDITY UIDNEXT", or "3 VUIDVALIDITY NUIDNEXT" with other fields in any
 * order. */
static bool parse_header(struct slice line, struct uidlist *list, bool *ret_has_fields)
{
	struct slice version = take_word(&line);
	*ret_has_fields = slice_equal(version, SLICE("3"));
	if (slice_equal(version, SLICE("1")))
		return slice_parse_u32(take_word(&line), &list->uidvalidity) &&
		       slice_parse_u32(take_word(&line), &list->uidnext) && list->uidvalidity;
	while (*ret_has_fields && line.len) {
		struct slice word = take_word(&line);
		uint32_t *target = AT(word, 0) == 'V'   ? &list->uidvalidity
				   : AT(word, 0) == 'N' ? &list->uidnext
							: NULL;
		if (target && !slice_parse_u32(slice_from(word, 1), target))
			return false;
	}
	return list->uidvalidity != 0;
}

/* Parses an entry: "UID NAME", or "UID FIELD... :NAME". */
static bool parse_entry(
	struct slice line, bool has_fields, struct uidlist_entry *entry, struct slice *ret_name)
{
	if (!slice_parse_u32(take_word(&line), &entry->uid))
		return false;
	while (has_fields && line.len && AT(line, 0) != ':') {
		struct slice field = take_word(&line);
		if (AT(field, 0) == 'P')
			entry->uidl = slice_from(field, 1);
	}
	line = slice_from(line, has_fields);
	*ret_name = slice_range(line, 0, slice_find_char(line, ':'));
	return ret_name->len != 0;
}

struct error *uidlist_parse(struct op *op, struct slice text, struct uidlist *list)
{
	struct slice line, name;
	bool has_fields = false, has_header = false;
	uint32_t last = 0;
	list->uidvalidity = list->uidnext = 0;
	for (size_t number = 1; slice_split(&text, '\n', &line); number++) {
		line = slice_trim(line);
		if (!line.len)
			continue;
		struct uidlist_entry *entry = ARENA_NEW(&op->arena, struct uidlist_entry);
		if (has_header ? !parse_entry(line, has_fields, entry, &name) ||
					 entry->uid <= last || entry->uid == UINT32_MAX
			       : !parse_header(line, list, &has_fields))
			return op_fail(
				op, ERR_INVALID, "line %zu of " UIDLIST_FILE " is invalid", number);
		/* Dovecot lists a file that has reappeared a second time, and the later UID
		 * counts. */
		if (has_header)
			hash_map_put(&list->entries, name, entry);
		has_header = true;
		last = entry->uid;
	}
	/* Dovecot appends lines without rewriting the header. */
	list->uidnext = MAX_OF(list->uidnext, last + 1);
	return has_header ? NULL : op_fail(op, ERR_INVALID, UIDLIST_FILE " is empty");
}

bool uidl_expand(struct arena *arena, struct slice format, uint32_t uidvalidity, uint32_t uid,
	struct slice file_name, struct slice *ret_uidl)
{
	struct buf out = buf_in(arena);
	for (size_t i = 0; i < format.len; i++) {
		int width = 0;
		if (AT(format, i) != '%') {
			buf_append_char(&out, AT(format, i));
			continue;
		}
		while (++i < format.len && ascii_is_digit(AT(format, i)) && width <= WIDTH_MAX)
			width = width * 10 + AT(format, i) - '0';
		bool is_hex = i < format.len && AT(format, i) == 'X';
		i += is_hex;
		struct slice variable = slice_range(format, i, i + 1);
		bool is_uid = slice_equal(variable, SLICE("u"));
		if (slice_equal(variable, SLICE("f")) && !width && !is_hex)
			buf_append(&out, file_name);
		else if (is_uid || slice_equal(variable, SLICE("v")))
			buf_printf(
				&out, is_hex ? "%0*x" : "%0*u", width, is_uid ? uid : uidvalidity);
		else
			return false;
	}
	*ret_uidl = buf_as_slice(&out);
	return true;
}
