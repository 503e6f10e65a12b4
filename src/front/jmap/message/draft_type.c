/* Writes Content-Type and Content-Disposition of a draft's part, with their parameters. */

#include "base/ascii.h"
#include "base/hex.h"
#include "format/mime_field.h"
#include "front/jmap/message/body.h"
#include "front/jmap/message/draft_private.h"
#include "front/jmap/message/header_json.h"
#include "format/compose.h"
#include "format/text/charset.h"

#define NAME_BYTES_MAX 800 /* so that a name has at most MIME_PARAMETERS_MAX pieces */
#define PIECE_BYTES 18     /* one RFC 2231 piece of a name: at most 54 characters when encoded */
#define QUOTED_BYTES_MAX 200
#define TOKEN_BYTES_MAX 127

struct words {
	struct arena *arena;
	/* The type, the client's parameters, a charset or boundary, and the pieces of a name. */
	struct slice items[2 + MIME_PARAMETERS_MAX + NAME_BYTES_MAX / (PIECE_BYTES - 3) + 1];
	size_t count;
};

static void add_word(struct words *words, const char *word)
{
	if (words->count) {
		struct slice *last = &words->items[words->count - 1];
		*last = slice_printf(words->arena, SLICE_FMT ";", SLICE_ARG(*last));
	}
	words->items[words->count++] = slice_from_cstr(word);
}

static bool is_printable(struct slice text, const char *except)
{
	for (size_t i = 0; i < text.len; i++)
		if ((uint8_t)AT(text, i) < ' ' || (uint8_t)AT(text, i) > '~' ||
			strchr(except, AT(text, i)))
			return false;
	return true;
}

static bool is_token(struct slice text)
{
	return text.len && text.len <= TOKEN_BYTES_MAX && is_printable(text, " ()<>@,;:\\\"/[]?=");
}

static bool add_plain(struct words *words, struct slice name, struct slice value)
{
	if (!is_token(name) || value.len > QUOTED_BYTES_MAX || !is_printable(value, "\"\\"))
		return false;
	const char *quote = is_token(value) ? "" : "\"";
	add_word(words, arena_printf(words->arena, SLICE_FMT "=%s" SLICE_FMT "%s", SLICE_ARG(name),
				quote, SLICE_ARG(value), quote));
	return true;
}

/* A name that is not plain is encoded by RFC 2231, in pieces of whole characters. */
static void add_name(struct words *words, const char *parameter, struct slice name)
{
	bool looks_encoded = slice_find(name, SLICE("=?")) < name.len;
	if (!name.len || (!looks_encoded && add_plain(words, slice_from_cstr(parameter), name)))
		return;
	const bool is_split = name.len > PIECE_BYTES;
	for (unsigned number = 0; name.len; number++) {
		struct slice piece = slice_truncate_utf8(name, PIECE_BYTES);
		struct buf word = buf_in(words->arena);
		name = slice_from(name, piece.len);
		buf_printf(&word, "%s*", parameter);
		if (is_split)
			buf_printf(&word, "%u*", number);
		buf_append(&word, number ? SLICE("=") : SLICE("=utf-8''"));
		percent_encode(&word, piece, "-._");
		add_word(words, arena_cstr(words->arena, buf_as_slice(&word)));
	}
}

/* The client's Content-Type, from "type" or from a header property. It may have parameters. */
static struct error *given_type(
	struct draft *draft, struct draft_header *header, json_t *part, struct slice *ret_value)
{
	const char *name;
	json_t *value;
	*ret_value = SLICE_NONE;
	json_object_foreach (part, name, value) {
		struct header_property property = {.field = SLICE("Content-Type")};
		if (json_is_null(value) ||
			(strcmp(name, "type") != 0 &&
				!header_property_parse(name, false, &property)) ||
			!slice_equal_nocase(property.field, SLICE("Content-Type")))
			continue;
		TRY(draft_claim_field(draft, header, name, property.field));
		*ret_value = json_slice(value);
		if (!ret_value->ptr)
			return jmap_fail_property(draft->call, draft_path(draft, header, name),
				"%s must be a string", name);
	}
	return NULL;
}

/* Skips the parameters that the server sets. */
static bool add_given_parameters(struct words *words, struct slice text, const json_t *part)
{
	bool has_charset = jmap_member(part, "partId") || jmap_member(part, "charset");
	for (const struct mime_parameter *p = mime_parameters(words->arena, text); p; p = p->next) {
		struct slice base = slice_range(p->name, 0, slice_find_char(p->name, '*'));
		bool is_ours =
			slice_equal_nocase(base, SLICE("boundary")) ||
			(has_charset && slice_equal_nocase(base, SLICE("charset"))) ||
			(jmap_member(part, "name") && slice_equal_nocase(base, SLICE("name")));
		if (!is_ours && !add_plain(words, p->name, p->value))
			return false;
	}
	return true;
}

static bool add_type(struct words *words, struct slice value, json_t *part, struct slice *ret_type)
{
	size_t end = slice_find_char(value, ';');
	struct slice type = ascii_lower_copy(words->arena, slice_trim(slice_range(value, 0, end)));
	size_t slash = slice_find_char(type, '/');
	if (!is_token(slice_range(type, 0, slash)) || !is_token(slice_from(type, slash + 1)))
		return false;
	*ret_type = type;
	add_word(words, arena_cstr(words->arena, type));
	return add_given_parameters(words, slice_from(value, end), part);
}

static struct error *write_disposition(
	struct draft *draft, struct draft_header *header, const json_t *part)
{
	struct slice disposition = json_slice(jmap_member(part, "disposition"));
	struct words words = {draft->out->arena};
	if (!disposition.ptr)
		return NULL;
	if (!is_token(disposition))
		return jmap_fail_property(draft->call, draft_path(draft, header, "disposition"),
			"disposition must be a word such as inline or attachment");
	TRY(draft_claim_field(draft, header, "disposition", SLICE("Content-Disposition")));
	add_word(&words, disposition.ptr);
	add_name(&words, "filename", json_slice(jmap_member(part, "name")));
	compose_words(draft->out, SLICE("Content-Disposition"), words.items, words.count);
	return NULL;
}

struct error *draft_write_type(struct draft *draft, struct draft_header *header, json_t *part,
	const char *boundary, struct slice *ret_type)
{
	const bool has_value = jmap_member(part, "partId") != NULL;
	const struct slice name = json_slice(jmap_member(part, "name"));
	struct slice charset =
		has_value ? SLICE("utf-8") : json_slice(jmap_member(part, "charset"));
	struct words words = {draft->out->arena};
	struct slice value;
	TRY(given_type(draft, header, part, &value));
	if (!value.ptr)
		value = boundary    ? SLICE("multipart/mixed")
			: has_value ? SLICE("text/plain")
				    : SLICE("application/octet-stream");
	if (!add_type(&words, value, part, ret_type) ||
		slice_starts_with(*ret_type, SLICE("multipart/")) != (boundary != NULL))
		return jmap_fail_property(draft->call, draft_path(draft, header, "type"),
			"type must be a media type, and multipart if and only if there are "
			"subParts");
	if (boundary)
		add_word(&words, arena_printf(words.arena, "boundary=\"%s\"", boundary));
	else if (charset.ptr &&
		 !(is_token(charset) && add_plain(&words, SLICE("charset"), charset)))
		return jmap_fail_property(draft->call, draft_path(draft, header, "charset"),
			"charset must be the name of a character set");
	if (name.len > NAME_BYTES_MAX)
		return jmap_fail_property(draft->call, draft_path(draft, header, "name"),
			"name can have at most %d bytes", NAME_BYTES_MAX);
	add_name(&words, "name", name);
	compose_words(draft->out, SLICE("Content-Type"), words.items, words.count);
	return write_disposition(draft, header, part);
}

/* ---- Attachments of other messages ---- */

static bool is_leaf_type(struct slice type)
{
	size_t slash = slice_find_char(type, '/');
	return is_token(slice_range(type, 0, slash)) && is_token(slice_from(type, slash + 1)) &&
	       !slice_starts_with_nocase(type, SLICE("multipart/"));
}

/* Is the property a one-line string that `fits` rejects? A value of another JSON type, or of
 * several lines, cannot come from Email/get, so it is not repaired but refused later. */
static bool is_unfit(const json_t *part, const char *name, bool (*fits)(struct slice text))
{
	struct slice text = json_slice(json_object_get(part, name));
	return text.ptr && slice_find_char(text, '\n') == text.len && !fits(text);
}

void draft_repair_attachment(json_t *part)
{
	const struct slice name = json_slice(json_object_get(part, "name"));
	const struct slice type = json_slice(json_object_get(part, "type"));
	struct slice cid = json_slice(json_object_get(part, "cid"));
	const json_t *tags = json_object_get(part, "language");
	if (slice_starts_with(cid, SLICE("<"))) {
		cid = slice_range(cid, 1, cid.len - slice_ends_with(cid, SLICE(">")));
		jmap_put(part, "cid", json_stringn(cid.ptr, cid.len));
	}
	if (is_unfit(part, "cid", draft_is_cid))
		json_object_del(part, "cid");
	if (is_unfit(part, "location", draft_is_word))
		json_object_del(part, "location");
	if (is_unfit(part, "charset", is_token))
		json_object_del(part, "charset");
	if (is_unfit(part, "disposition", is_token))
		jmap_put(part, "disposition", json_string("attachment"));
	if (slice_find_char(type, ';') == type.len && is_unfit(part, "type", is_leaf_type))
		jmap_put(part, "type", json_string("application/octet-stream"));
	if (name.len > NAME_BYTES_MAX)
		jmap_put(part, "name", jmap_text(slice_truncate_utf8(name, NAME_BYTES_MAX)));
	for (size_t i = 0; i < json_array_size(tags); i++) {
		struct slice tag = json_slice(json_array_get(tags, i));
		if (tag.ptr && slice_find_char(tag, '\n') == tag.len && !draft_is_language(tag)) {
			json_object_del(part, "language");
			break;
		}
	}
}
