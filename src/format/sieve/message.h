#pragma once

/* A view of a message for Sieve and the administrator's rules. Each piece is parsed when it is
 * first asked for, and only once. Everything lives in the view's arena or borrows from the message,
 * so the caller must not release the arena to a mark while it uses the view. One thread. */

#include "format/mime.h"

/* These limits apply to all headers of a message together. */
#define VIEW_FIELDS_MAX 100000
#define VIEW_ADDRESSES_MAX 100000

struct view_address {
	struct slice all;    /* local@domain; the local part is quoted if it must be */
	struct slice local;  /* without quoting */
	struct slice domain; /* empty: the address is invalid, and only `all` means something */
};

struct view_field {
	struct slice name;  /* empty for a line that is not a field */
	struct slice value; /* as in the message, folded */
	struct slice raw;   /* the whole field with its line breaks */
	uint32_t name_hash;

	/* Private: the caches of the functions below. */
	bool has_text, has_addresses;
	struct slice text;
	const struct view_address *addresses;
	size_t address_count;
};

struct view_header {
	struct view_field *fields;
	size_t count;
};

struct view_part {
	const struct mime_part *mime; /* type, subtype, disposition, kind, depth */
	size_t end; /* the parts inside this one follow it in the array, up to this index */

	/* Private. */
	bool has_header, has_content, has_text;
	struct view_header header;
	struct slice content, text;
};

struct message_view {
	struct arena *arena;
	struct slice content;
	/* VIEW_FIELDS_MAX or VIEW_ADDRESSES_MAX was reached, so some fields or addresses were left
	 * out. */
	bool is_incomplete;

	/* Private. */
	bool has_header;
	struct view_header header;
	struct view_part *parts;
	size_t part_count, field_count, address_count;
};

static inline struct message_view message_view_of(struct arena *arena, struct slice content)
{
	return (struct message_view){.arena = arena, .content = content};
}

struct view_header *view_header(struct message_view *view);

/* The next field of this name, in any case, after `previous` (NULL: the first). NULL at the end. */
struct view_field *view_find(
	const struct view_header *header, struct slice name, const struct view_field *previous);

/* The same, for a caller that has computed the hash beforehand. */
uint32_t view_name_hash(struct slice name);
struct view_field *view_find_hashed(const struct view_header *header, struct slice name,
	uint32_t hash, const struct view_field *previous);

/* The value as UTF-8: unfolded, trimmed and with encoded words decoded. An encoded word can hold
 * any character, including CR, LF and NUL. */
struct slice view_text(struct message_view *view, struct view_field *field);

/* The addresses in the field, including the members of groups. Returns their number. */
size_t view_addresses(
	struct message_view *view, struct view_field *field, const struct view_address **ret_all);

/* Splits an envelope address, which has no angle brackets. */
struct view_address view_envelope_address(struct arena *arena, struct slice text);

/* All MIME parts, depth first; the first is the message itself. Returns their number. */
size_t view_parts(struct message_view *view, struct view_part **ret_all);

struct view_header *view_part_header(struct message_view *view, struct view_part *part);

/* The body of a part without its transfer encoding. Text is converted to UTF-8. */
struct slice view_part_content(struct message_view *view, struct view_part *part);

/* The same, but HTML without its markup, and empty for a part that is not text. */
struct slice view_part_text(struct message_view *view, struct view_part *part);
bool view_part_is_text(const struct view_part *part);

/* The decoded file name from Content-Disposition or Content-Type; empty without one. */
struct slice view_part_file_name(struct message_view *view, const struct view_part *part);

/* A parameter as UTF-8, decoded by RFC 2231 or 2047. Its `ptr` is NULL if it is absent. */
struct slice view_parameter(
	struct arena *arena, const struct mime_parameter *first, struct slice name);
