/* Splits James's regular expression into a local part and a domain, and translates the group
 * references in its target. */

#include "admin/james/regex_mapping.h"

#include "base/buf.h"

#define MAPPING_MAX 1000
#define GROUPS_MAX 9

/* Finds the last "@" outside character classes and groups, and counts the groups before it. Returns
 * the length of the regex if there is no such "@", or if a top-level "|" would leave out one side
 * of the "@". */
static size_t find_separator(struct slice regex, unsigned *ret_groups)
{
	size_t found = regex.len;
	unsigned groups = 0, depth = 0;
	bool is_in_class = false;
	*ret_groups = 0;
	for (size_t i = 0; i < regex.len; i++) {
		const char c = AT(regex, i);
		if (c == '\\') {
			i++;
		} else if (is_in_class || c == '[') {
			is_in_class = c != ']';
		} else if (c == '(') {
			depth++;
			groups += !slice_starts_with(slice_from(regex, i + 1), SLICE("?"));
		} else if (c == ')' && depth) {
			depth--;
		} else if (c == '|' && !depth) {
			return regex.len;
		} else if (c == '@' && !depth) {
			found = i;
			*ret_groups = groups;
		}
	}
	return found;
}

static bool matches_domain(struct op *op, struct slice regex, struct slice domain)
{
	struct buf plain = buf_in(&op->arena);
	if (slice_ends_with(regex, SLICE("$")))
		regex.len--;
	if (regex.len >= 2 && AT(regex, 0) == '(' && AT(regex, regex.len - 1) == ')')
		regex = slice_range(regex, 1, regex.len - 1);
	for (size_t i = 0; i < regex.len; i++)
		if (AT(regex, i) != '\\')
			buf_append(&plain, slice_range(regex, i, i + 1));
	return slice_equal(regex, SLICE(".*")) || slice_equal(regex, SLICE(".+")) ||
	       slice_equal_nocase(buf_as_slice(&plain), domain);
}

/* ${N} becomes $N. A reference to the first group after those of the local part becomes the
 * domain. */
static struct slice translate_target(
	struct op *op, struct slice target, unsigned groups, struct slice domain)
{
	struct buf out = buf_in(&op->arena);
	for (size_t i = 0; i < target.len; i++) {
		const char *at = SPAN(target, i, 1);
		if (target.len - i < 4 || at[0] != '$' || at[1] != '{' || at[3] != '}' ||
			at[2] < '1' || at[2] > '9') {
			buf_append(&out, slice_of(at, 1));
			continue;
		}
		if ((unsigned)(at[2] - '0') == groups + 1)
			buf_append(&out, domain);
		else
			buf_printf(&out, "$%c", at[2]);
		i += 3;
	}
	return buf_as_slice(&out);
}

struct error *james_parse_regex_mapping(
	struct op *op, struct slice source, struct slice mapping, struct james_pattern *ret_pattern)
{
	const size_t at = slice_find_char(source, '@'), colon = slice_find_char(mapping, ':');
	if (!at || at + 1 >= source.len || slice_find_char(source, '\\') < source.len)
		return op_fail(op, ERR_INVALID, "the source must be an address or *@DOMAIN");
	if (colon == mapping.len || mapping.len > MAPPING_MAX)
		return op_fail(op, ERR_INVALID,
			"the mapping must be REGEX:TARGET, of at most %d bytes", MAPPING_MAX);
	const struct slice local = slice_range(source, 0, at), domain = slice_from(source, at + 1);
	const struct slice regex = slice_range(mapping, 0, colon);
	unsigned groups;
	const size_t separator = find_separator(regex, &groups);
	if (separator == regex.len || groups > GROUPS_MAX ||
		!matches_domain(op, slice_from(regex, separator + 1), domain))
		return op_fail(op, ERR_INVALID,
			"the regex must have the form LOCAL@DOMAIN, with at most nine groups, "
			"where DOMAIN is the source's or .*");
	struct buf pattern = buf_in(&op->arena);
	if (!slice_equal(local, SLICE("*")))
		buf_printf(&pattern, "(?=\\Q" SLICE_FMT "\\E$)", SLICE_ARG(local));
	buf_append(&pattern, slice_range(regex, 0, separator));
	*ret_pattern = (struct james_pattern){domain, buf_as_slice(&pattern),
		translate_target(op, slice_from(mapping, colon + 1), groups, domain)};
	return NULL;
}
