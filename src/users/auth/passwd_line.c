/* Parses and writes one line of a passwd-file, including the quota in its extra fields. */

#include "users/auth/passwd_line.h"

#include "base/quantity.h"

/* The fields of passwd(5), from the user to the shell. */
#define FIXED_FIELDS 7
#define DROPPED_MAX 200

static bool parse_size(struct op *op, struct slice text, uint64_t unit, uint64_t *ret_bytes)
{
	return !quantity_parse_size(op, text, unit, ret_bytes);
}

/* Parses a limit such as "storage=1G", "bytes=1000" or "messages=1000". */
static bool take_limit(struct op *op, struct slice limit, struct quota_limits *quota)
{
	size_t end = slice_find_char(limit, '=');
	struct slice name = slice_range(limit, 0, end), value = slice_from(limit, end + 1);
	if (slice_equal(name, SLICE("storage")))
		return parse_size(op, value, KIB(1), &quota->bytes);
	if (slice_equal(name, SLICE("bytes")))
		return parse_size(op, value, 1, &quota->bytes);
	return slice_equal(name, SLICE("messages")) && slice_parse_u64(value, &quota->count) &&
	       quota->count <= INT64_MAX;
}

/* Parses "*:storage=1G:messages=1000". Rules for single mailboxes are skipped. */
static bool take_rule(struct op *op, struct slice rule, struct quota_limits *quota)
{
	struct slice mailbox, limit;
	if (!slice_split(&rule, ':', &mailbox) ||
		!(slice_equal(mailbox, SLICE("*")) || slice_equal(mailbox, SLICE("?"))))
		return true;
	while (slice_split(&rule, ':', &limit))
		if (!take_limit(op, limit, quota))
			return false;
	return true;
}

/* Recognises the extra fields that say where the old server keeps the mail. */
static bool is_location(struct slice name)
{
	struct slice rest = SLICE("mail mail_path mail_driver home uid gid"), one;
	while (slice_split(&rest, ' ', &one))
		if (slice_equal(one, name))
			return true;
	return false;
}

static bool take_extra(struct op *op, struct slice field, struct passwd_line *line)
{
	size_t end = slice_find_char(field, '=');
	struct slice name = slice_range(field, 0, end), value = slice_from(field, end + 1);
	if (slice_starts_with(name, SLICE("userdb_")))
		name = slice_from(name, strlen("userdb_"));
	if (slice_starts_with(name, SLICE("quota_rule")))
		return take_rule(op, value, &line->quota);
	/* Dovecot has used the next two names since version 2.4. */
	if (slice_equal(name, SLICE("quota_storage_size")))
		return parse_size(op, value, 1, &line->quota.bytes);
	if (slice_equal(name, SLICE("quota_message_count")))
		return slice_parse_u64(value, &line->quota.count) && line->quota.count <= INT64_MAX;
	if (slice_equal(name, SLICE("nologin")) || slice_equal(name, SLICE("fail")))
		line->is_disabled |= !slice_starts_with_nocase(value, SLICE("n"));
	else if (name.len && ascii_is_alpha(AT(name, 0)) && !is_location(name) &&
		 line->dropped.len < DROPPED_MAX)
		line->dropped = slice_printf(&op->arena, "%s%s" SLICE_FMT,
			line->dropped.len ? line->dropped.ptr : "", line->dropped.len ? ", " : "",
			SLICE_ARG(slice_range(name, 0, DROPPED_MAX)));
	return true;
}

/* Takes the next extra field. Spaces separate the fields, but a unit stays with its number, so that
 * "storage=2 GB" is not read as 2 KiB. */
static bool next_extra(struct op *op, struct slice *rest, struct slice *ret_field)
{
	uint64_t bytes;
	if (!slice_split(rest, ' ', ret_field))
		return false;
	struct slice next = slice_trim(*rest);
	next = slice_range(next, 0, slice_find_char(next, ' '));
	struct slice unit = slice_range(next, 0, slice_find_char(next, ':'));
	if (!ret_field->len || !ascii_is_digit(AT(*ret_field, ret_field->len - 1)) || !unit.len ||
		!parse_size(
			op, slice_printf(&op->arena, "1" SLICE_FMT, SLICE_ARG(unit)), 1, &bytes))
		return true;
	ret_field->len = (size_t)(slice_end(next) - ret_field->ptr);
	*rest = slice_from(*rest, (size_t)(slice_end(next) - rest->ptr));
	return true;
}

struct error *passwd_line_parse(
	struct op *op, struct slice text, bool *ret_has_user, struct passwd_line *ret_line)
{
	struct passwd_line line = {0};
	struct slice fields[FIXED_FIELDS] = {{0}}, extra;
	text = slice_trim(text);
	*ret_has_user = text.len && AT(text, 0) != '#';
	if (!*ret_has_user)
		return NULL;
	/* docker-mailserver separates the fields by "|". A local part may contain that character
	 * too, so it counts as a separator only after the "@". */
	const size_t bar = slice_find_char(text, '|'), colon = slice_find_char(text, ':');
	const bool has_bars = slice_find_char(text, '@') < bar && bar < colon;
	const bool has_fields = has_bars || colon < text.len;
	for (size_t i = 0; i < (has_bars ? 2 : FIXED_FIELDS); i++)
		slice_split(&text, has_bars ? '|' : ':', &fields[i]);
	line.user = slice_trim(fields[0]);
	line.hash = fields[1];
	/* `passwd -l` locks a user by putting "!" before the hash. */
	while (slice_starts_with(line.hash, SLICE("!"))) {
		line.hash = slice_from(line.hash, 1);
		line.is_disabled = true;
	}
	line.is_disabled |= slice_equal(line.hash, SLICE("*"));
	if (slice_find_char(line.hash, ':') < line.hash.len)
		return op_fail(op, ERR_INVALID, "the password hash contains a colon");
	if (!line.user.len || !has_fields)
		return op_fail(
			op, ERR_INVALID, "missing %s", line.user.len ? "password hash" : "user");
	while (next_extra(op, &text, &extra))
		if (!take_extra(op, extra, &line))
			return op_fail(op, ERR_INVALID, "invalid quota \"" SLICE_FMT "\"",
				SLICE_ARG(extra));
	*ret_line = line;
	return NULL;
}

void passwd_line_write(struct buf *out, const struct passwd_line *line)
{
	const char *before = "";
	size_t at = slice_find_char(line->user, '@');
	/* A line that begins with '#' would be a comment. Quoting the local part keeps the address
	 * the same. */
	struct slice quote = slice_starts_with(line->user, SLICE("#")) ? SLICE("\"") : SLICE("");
	buf_append(out, quote);
	buf_append(out, slice_range(line->user, 0, at));
	buf_append(out, quote);
	buf_append(out, slice_from(line->user, at));
	buf_append_char(out, ':');
	buf_append(out, line->hash);
	buf_append(out, SLICE("::::::"));
	if (line->quota.bytes || line->quota.count) {
		buf_printf(out, "userdb_quota_rule=*");
		if (line->quota.bytes)
			buf_printf(out, ":bytes=%llu", (unsigned long long)line->quota.bytes);
		if (line->quota.count)
			buf_printf(out, ":messages=%llu", (unsigned long long)line->quota.count);
		before = " ";
	}
	if (line->is_disabled)
		buf_printf(out, "%snologin", before);
	buf_append_char(out, '\n');
}
