#include "base/ascii.h"
#include "format/text/charset.h"
#include "format/imap/imap_list_match.h"
#include "format/text/utf7.h"
#include "mail/store/folders/namespaces.h"
#include "jobs/migrate/imap/import_private.h"

/* U+2215, which looks like '/'. It replaces a '/' that is not a separator at the source. */
#define SLASH_LIKE "\xe2\x88\x95"

/* Decodes modified UTF-7 (RFC 3501 5.1.3). Some servers send raw UTF-8 instead. */
static bool decode_name(struct arena *arena, struct slice raw, struct slice *ret_name)
{
	if (slice_is_ascii(raw)) {
		if (!utf7_to_utf8(arena, raw, ret_name))
			*ret_name = raw;
		return true;
	}
	*ret_name = raw;
	return utf8_is_valid(raw);
}

/* Removes the personal namespace's prefix, such as "INBOX." on servers that have everything below
 * INBOX. The prefix of a further personal namespace stays, or its folders would collide with other
 * folders. */
static struct slice without_prefix(const struct imap_namespaces *namespaces, struct slice raw)
{
	struct slice prefix = SLICE_NONE;
	for (size_t i = 0; i < namespaces->counts[SPACE_OWN]; i++) {
		struct slice one = namespaces->items[SPACE_OWN][i].prefix;
		if (!i || !one.len || (prefix.len && slice_starts_with_nocase(one, SLICE("INBOX"))))
			prefix = one;
	}
	return prefix.len && raw.len > prefix.len && slice_starts_with_nocase(raw, prefix)
		       ? slice_from(raw, prefix.len)
		       : raw;
}

/* Returns the namespace of a mailbox name, and sets *ret_rest to the name without the prefix. */
static enum source_space space_of(
	const struct imap_namespaces *namespaces, struct slice raw, struct slice *ret_rest)
{
	for (enum source_space space = SPACE_OTHER_USERS; space <= SPACE_SHARED; space++)
		for (size_t i = 0; i < namespaces->counts[space]; i++) {
			struct slice prefix = namespaces->items[space][i].prefix;
			struct slice bare = prefix;
			if (bare.len &&
				AT(bare, bare.len - 1) == namespaces->items[space][i].delimiter)
				bare.len--;
			*ret_rest = slice_from(raw, prefix.len);
			if (prefix.len &&
				(slice_starts_with(raw, prefix) || slice_equal(raw, bare)))
				return space;
		}
	*ret_rest = without_prefix(namespaces, raw);
	return SPACE_OWN;
}

bool source_is_foreign(const struct imap_namespaces *namespaces, struct slice raw)
{
	return space_of(namespaces, raw, &raw) != SPACE_OWN;
}

static void append_levels(struct buf *path, struct slice name, char delimiter)
{
	for (size_t i = 0; i < name.len; i++) {
		if (delimiter && AT(name, i) == delimiter)
			buf_append_char(path, '/');
		else if (AT(name, i) == '/')
			buf_append(path, SLICE(SLASH_LIKE));
		else
			buf_append_char(path, AT(name, i));
	}
}

static struct slice in_our_form(struct arena *arena, struct slice name, char delimiter)
{
	struct buf path = buf_in(arena);
	/* No client could open a folder whose name is not normalised. */
	struct slice normal;
	if (utf8_to_nfc(arena, name, &normal))
		name = normal;
	if (delimiter == name_separator())
		return name_with_slashes(arena, name);
	append_levels(&path, name, delimiter);
	return buf_as_slice(&path);
}

void source_name(struct arena *arena, const struct import_request *request,
	const struct imap_namespaces *namespaces, char delimiter, struct source_mailbox *mailbox)
{
	struct slice rest;
	bool is_inbox = slice_equal_nocase(mailbox->raw, SLICE("INBOX"));
	mailbox->space = space_of(namespaces, mailbox->raw, &rest);
	if (ascii_has_control(mailbox->raw) || !decode_name(arena, mailbox->raw, &mailbox->name)) {
		/* The name will appear in a report, so replace the invalid bytes. */
		mailbox->name = SLICE("?");
		mailbox->fault = "its name is neither modified UTF-7 nor UTF-8";
		return;
	}
	if (!decode_name(arena, rest, &rest))
		rest = mailbox->name;
	mailbox->below = is_inbox ? SLICE("INBOX") : in_our_form(arena, rest, delimiter);
	mailbox->own = mailbox->space == SPACE_OWN ? mailbox->below
						   : in_our_form(arena, mailbox->name, delimiter);
	/* The shared namespace's prefix is dropped, because the shared account's folders get their
	 * own prefix here. */
	mailbox->path = mailbox->space == SPACE_SHARED && mailbox->below.len ? mailbox->below
									     : mailbox->own;
	if (request->into.len && is_inbox)
		mailbox->path = request->into;
	else if (request->into.len)
		mailbox->path = slice_printf(arena, SLICE_FMT "/" SLICE_FMT,
			SLICE_ARG(request->into), SLICE_ARG(mailbox->path));
	mailbox->path = path_unreserved(arena, mailbox->path);
	if (mailbox->path.len > MAILBOX_PATH_MAX)
		mailbox->fault = "its name is too long";
}

static void check_path_of(struct op *op, struct arena *arena, struct source_mailbox *mailbox)
{
	const struct error *err = folder_check_path(op, &mailbox->path);
	mailbox->path = arena_dup(arena, mailbox->path);
	if (err)
		mailbox->fault = arena_printf(arena, "%s", err->message);
}

static bool needs_path(const struct source_mailbox *mailbox)
{
	return mailbox->is_selectable && mailbox->is_chosen && !mailbox->fault;
}

/* If several mailboxes map to one path, such as two Unicode forms of one name, the mailbox whose
 * name stays the same for clients keeps the path. The other paths get a number. */
void source_settle_paths(
	struct op *op, struct arena *arena, struct source_mailbox *mailboxes, size_t count)
{
	struct source_mailbox *const end = mailboxes + count;
	struct hash_map owners = {0};
	for (struct source_mailbox *one = mailboxes; one < end; one++) {
		if (!one->fault)
			check_path_of(op, arena, one);
		if (needs_path(one) &&
			(!hash_map_find(&owners, one->path) ||
				slice_equal_nocase(path_to_name(&op->arena, one->own), one->name)))
			hash_map_put(&owners, one->path, one);
	}
	for (struct source_mailbox *one = mailboxes; one < end; one++) {
		const struct slice wanted = one->path;
		if (!needs_path(one) || hash_map_find(&owners, wanted) == one)
			continue;
		for (unsigned n = 2; hash_map_find(&owners, one->path); n++)
			one->path =
				slice_printf(&op->arena, SLICE_FMT " (%u)", SLICE_ARG(wanted), n);
		hash_map_put(&owners, one->path, one);
		check_path_of(op, arena, one);
	}
	hash_map_done(&owners);
}

/* Appends the full-width form (from U+FF01) of a character that is the other server's separator. */
static void append_wide(struct buf *name, char c)
{
	unsigned wide = 0xfee0U + (uint8_t)c;
	buf_append_char(name, (char)(0xe0 | wide >> 12));
	buf_append_char(name, (char)(0x80 | (wide >> 6 & 0x3f)));
	buf_append_char(name, (char)(0x80 | (wide & 0x3f)));
}

static void append_their_levels(struct buf *name, struct slice path, char delimiter)
{
	for (size_t i = 0; i < path.len; i++) {
		if (AT(path, i) == '/' && delimiter)
			buf_append_char(name, delimiter);
		else if (AT(path, i) == delimiter)
			append_wide(name, delimiter);
		else
			buf_append_char(name, AT(path, i));
	}
}

struct slice target_name(struct arena *arena, const struct import_request *request,
	const struct imap_namespace *own, struct slice path)
{
	bool is_inbox = slice_equal(path, SLICE("INBOX"));
	struct buf name = buf_in(arena);
	struct buf raw = buf_in(arena);
	if (is_inbox && !request->into.len)
		return SLICE("INBOX");
	if (request->into.len)
		append_their_levels(&name, request->into, own->delimiter);
	if (request->into.len && !is_inbox)
		append_their_levels(&name, SLICE("/"), own->delimiter);
	if (!is_inbox)
		append_their_levels(&name, path, own->delimiter);
	if (!ascii_has_control(own->prefix))
		buf_append(&raw, own->prefix);
	utf7_print(&raw, buf_as_slice(&name));
	return buf_as_slice(&raw);
}

bool source_is_named(const struct import_request *request, const struct source_mailbox *mailbox)
{
	for (size_t i = 0; i < request->pattern_count; i++) {
		struct slice pattern = request->patterns[i];
		if (pattern.len && !strchr("!*%", AT(pattern, 0)) &&
			imap_list_match(pattern, mailbox->own))
			return true;
	}
	return false;
}

bool source_is_chosen(const struct import_request *request, const struct source_mailbox *mailbox)
{
	bool has_positive = false;
	bool is_chosen = false;
	for (size_t i = 0; i < request->pattern_count; i++) {
		struct slice pattern = request->patterns[i];
		bool leaves_out = slice_starts_with(pattern, SLICE("!"));
		bool matches = imap_list_match(slice_from(pattern, leaves_out), mailbox->own);
		if (leaves_out && matches)
			return false;
		has_positive = has_positive || !leaves_out;
		is_chosen = is_chosen || (!leaves_out && matches);
	}
	return mailbox->space == SPACE_OWN ? is_chosen || !has_positive
					   : source_is_named(request, mailbox);
}
