/* Parses the arguments of GETMETADATA and SETMETADATA (RFC 5464). */

#include "front/imap/cmd/imap_metadata.h"

#include "base/ascii.h"
#include "base/writer.h"

/* RFC 5464 3.2: printable ASCII, without wildcards or empty components. */
static bool is_entry_name(struct slice name)
{
	if (name.len > METADATA_NAME_MAX || slice_ends_with(name, SLICE("/")) ||
		slice_find(name, SLICE("//")) < name.len)
		return false;
	for (size_t i = 0; i < name.len; i++)
		if (AT(name, i) < ' ' || AT(name, i) >= 0x7f || AT(name, i) == '*' ||
			AT(name, i) == '%')
			return false;
	return slice_starts_with(name, SLICE("/private/")) ||
	       slice_starts_with(name, SLICE("/shared/")) || slice_equal(name, SLICE("/private")) ||
	       slice_equal(name, SLICE("/shared"));
}

/* The two roots cannot hold a value, nor can a vendor entry with fewer than four components. */
static bool may_be_set(struct slice name)
{
	size_t parts = 0;
	for (size_t i = 0; i < name.len; i++)
		parts += AT(name, i) == '/';
	bool is_vendor = slice_starts_with(name, SLICE("/private/vendor")) ||
			 slice_starts_with(name, SLICE("/shared/vendor"));
	return parts >= (is_vendor ? 4 : 2);
}

static struct error *take_name(struct op *op, struct imap_args *args, struct slice *ret_name)
{
	struct slice name;
	TRY(imap_astring(op, args, &name));
	*ret_name = ascii_lower_copy(&op->arena, name);
	return is_entry_name(*ret_name) ? NULL : imap_bad(op, args, "Invalid entry name");
}

static struct error *take_path(struct op *op, struct imap_args *args, struct slice *ret_path)
{
	TRY(imap_space(op, args));
	return imap_mailbox(op, args, ret_path);
}

static struct error *take_names(
	struct op *op, struct imap_args *args, bool ends_command, struct imap_words *ret_names)
{
	struct imap_words names = {0};
	bool is_list = imap_take_char(args, '(');
	do {
		if (names.count == METADATA_NAMES_MAX)
			return imap_bad(op, args, "Too many entries");
		TRY(take_name(op, args, ARENA_PUSH(&op->arena, names.items, names.count)));
	} while ((is_list || ends_command) && imap_take_char(args, ' '));
	if (is_list && !imap_take_char(args, ')'))
		return imap_bad(op, args, "Unterminated list");
	*ret_names = names;
	return NULL;
}

struct error *imap_metadata_names(
	struct op *op, struct imap_args *args, struct imap_words *ret_names)
{
	return take_names(op, args, false, ret_names);
}

static struct error *take_depth(struct op *op, struct imap_args *args, struct getmetadata *request)
{
	if (imap_take_word(args, SLICE("0")))
		request->depth = METADATA_DEPTH_0;
	else if (imap_take_word(args, SLICE("1")))
		request->depth = METADATA_DEPTH_1;
	else if (imap_take_word(args, SLICE("infinity")))
		request->depth = METADATA_DEPTH_INFINITY;
	else
		return imap_bad(op, args, "DEPTH must be 0, 1 or infinity");
	return NULL;
}

/* "(MAXSIZE 1024 DEPTH 1)" */
static struct error *take_options(
	struct op *op, struct imap_args *args, struct getmetadata *request)
{
	if (!imap_take_char(args, '('))
		return imap_bad(op, args, "Options must be a list");
	do {
		if (imap_take_word(args, SLICE("MAXSIZE"))) {
			request->has_max_size = true;
			TRY(imap_space(op, args));
			TRY(imap_u64(op, args, &request->max_size));
		} else if (imap_take_word(args, SLICE("DEPTH"))) {
			TRY(imap_space(op, args));
			TRY(take_depth(op, args, request));
		} else {
			return imap_bad(op, args, "Unknown option");
		}
	} while (imap_take_char(args, ' '));
	return imap_take_char(args, ')') ? NULL : imap_bad(op, args, "Unterminated list");
}

static bool options_follow(const struct imap_args *args)
{
	return imap_list_follows(args, SLICE("MAXSIZE")) || imap_list_follows(args, SLICE("DEPTH"));
}

/* The RFC's grammar has the options before the mailbox, and several names in parentheses. Its
 * examples (4.2.1, 4.4.1) have the options after it, and names without parentheses. Both are
 * accepted. */
struct error *imap_getmetadata_parse(
	struct op *op, struct imap_args *args, struct getmetadata *ret_request)
{
	*ret_request = (struct getmetadata){0};
	bool has_options = imap_list_follows(args, SLICE(""));
	if (has_options) {
		TRY(imap_space(op, args));
		TRY(take_options(op, args, ret_request));
	}
	TRY(take_path(op, args, &ret_request->path));
	if (!has_options && options_follow(args)) {
		TRY(imap_space(op, args));
		TRY(take_options(op, args, ret_request));
	}
	TRY(imap_space(op, args));
	TRY(take_names(op, args, true, &ret_request->names));
	return imap_end(op, args);
}

static struct error *take_entry(
	struct op *op, struct imap_args *args, struct metadata_entry *ret_entry)
{
	*ret_entry = (struct metadata_entry){0};
	TRY(take_name(op, args, &ret_entry->name));
	if (!may_be_set(ret_entry->name))
		return imap_bad(op, args, "This entry cannot have a value");
	TRY(imap_space(op, args));
	if (imap_take_word(args, SLICE("NIL"))) {
		ret_entry->is_absent = true;
		return NULL;
	}
	return imap_value(op, args, &ret_entry->value);
}

struct error *imap_setmetadata_parse(
	struct op *op, struct imap_args *args, struct setmetadata *ret_request)
{
	*ret_request = (struct setmetadata){0};
	TRY(take_path(op, args, &ret_request->path));
	TRY(imap_space(op, args));
	if (!imap_take_char(args, '('))
		return imap_bad(op, args, "Entries must be a list");
	do {
		if (ret_request->count == METADATA_NAMES_MAX)
			return imap_bad(op, args, "Too many entries");
		TRY(take_entry(op, args,
			ARENA_PUSH(&op->arena, ret_request->entries, ret_request->count)));
	} while (imap_take_char(args, ' '));
	if (!imap_take_char(args, ')'))
		return imap_bad(op, args, "Unterminated list");
	return imap_end(op, args);
}
