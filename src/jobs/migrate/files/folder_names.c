#include "jobs/migrate/files/folder_names.h"

#include <limits.h>

#include "base/digest.h"
#include "format/text/charset.h"
#include "format/text/utf7.h"

#define HASH_DIGITS 16

/* A slash inside a level becomes U+2215, as in an IMAP import. */
static const struct escape {
	struct slice written, meant;
} escapes[] = {{SLICE_INIT("\\2e"), SLICE_INIT(".")}, {SLICE_INIT("\\056"), SLICE_INIT(".")},
	{SLICE_INIT("\\2f"), SLICE_INIT("\u2215")}, {SLICE_INIT("\\057"), SLICE_INIT("\u2215")},
	{SLICE_INIT("\\5c"), SLICE_INIT("\\")}, {SLICE_INIT("\\134"), SLICE_INIT("\\")},
	{SLICE_INIT("\\7e"), SLICE_INIT("~")}, {SLICE_INIT("\\176"), SLICE_INIT("~")},
	{SLICE_INIT("\\072"), SLICE_INIT(":")}};

static const struct escape *escape_at(struct slice text)
{
	for (size_t i = 0; i < ARRAY_SIZE(escapes); i++)
		if (slice_starts_with(text, escapes[i].written))
			return &escapes[i];
	return NULL;
}

bool folder_path_check(struct arena *arena, struct slice text, struct slice *ret_path)
{
	struct slice level;
	if (!text.len || !utf8_to_nfc(arena, text, ret_path))
		return false;
	for (size_t i = 0; i < text.len; i++)
		if ((uint8_t)AT(text, i) < ' ' || AT(text, i) == 0x7f)
			return false;
	while (slice_split(&text, '/', &level))
		if (!level.len)
			return false;
	return true;
}

bool folder_name_decode(
	struct arena *arena, struct slice name, bool splits_at_dots, struct slice *ret_path)
{
	struct buf path = buf_in(arena);
	struct slice text;
	if (!utf7_to_utf8(arena, name, &text))
		text = name;
	while (text.len) {
		const struct escape *escape = escape_at(text);
		if (escape)
			buf_append(&path, escape->meant);
		else
			buf_append_char(
				&path, splits_at_dots && AT(text, 0) == '.' ? '/' : AT(text, 0));
		text = slice_from(text, escape ? escape->written.len : 1);
	}
	return folder_path_check(arena, buf_as_slice(&path), ret_path);
}

static struct buf encode(struct arena *arena, struct slice path)
{
	struct buf escaped = buf_in(arena);
	struct buf name = buf_in(arena);
	buf_append_char(&escaped, '.');
	for (; path.len; path = slice_from(path, 1)) {
		if (AT(path, 0) == '.' || escape_at(path))
			buf_printf(&escaped, "\\%02x", AT(path, 0));
		else
			buf_append_char(&escaped, AT(path, 0) == '/' ? '.' : AT(path, 0));
	}
	utf7_print(&name, buf_as_slice(&escaped));
	return name;
}

struct slice folder_name_encode(struct arena *arena, struct slice path, bool *ret_is_shortened)
{
	uint8_t digest[SHA256_SIZE];
	char hex[SHA256_HEX_SIZE + 1];
	struct buf name = encode(arena, path);
	*ret_is_shortened = name.len > NAME_MAX;
	if (!*ret_is_shortened)
		return buf_as_slice(&name);
	sha256_of(path, digest);
	sha256_hex(digest, hex);
	while (name.len > NAME_MAX - HASH_DIGITS - 1) {
		path = slice_truncate_utf8(path, path.len - 1);
		name = encode(arena, path);
	}
	buf_printf(&name, "-%.*s", HASH_DIGITS, hex);
	return buf_as_slice(&name);
}

const char *folder_path_join(struct arena *arena, const char *parent, struct slice child)
{
	if (!parent)
		return arena_cstr(arena, child);
	return arena_printf(arena, "%s/" SLICE_FMT, parent, SLICE_ARG(child));
}

const char *folder_destination(struct arena *arena, const char *into, const char *path)
{
	if (!path || slice_equal_nocase(slice_from_cstr(path), SLICE("INBOX")))
		return into ? into : "INBOX";
	return folder_path_join(arena, into, slice_from_cstr(path));
}
