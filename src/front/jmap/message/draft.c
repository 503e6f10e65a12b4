/* Checks the properties of a new Email, and arranges its body in a MIME structure. */

#include "front/jmap/message/draft_private.h"

static size_t count_header_properties(json_t *value)
{
	size_t count = 0;
	const char *name;
	json_t *member;
	json_object_foreach (value, name, member)
		count += slice_starts_with(slice_from_cstr(name), SLICE("header:"));
	return count;
}

static struct error *check_values(struct jmap_call *call, json_t *values)
{
	const char *id;
	json_t *value;
	if (values && !json_is_object(values))
		return jmap_fail_property(call, "bodyValues", "bodyValues must be an object");
	json_object_foreach (values, id, value) {
		const json_t *problem = json_object_get(value, "isEncodingProblem");
		const json_t *truncated = json_object_get(value, "isTruncated");
		if (!json_is_string(json_object_get(value, "value")) || json_is_true(problem) ||
			json_is_true(truncated) ||
			json_object_size(value) != 1U + json_is_false(problem) +
							   json_is_false(truncated) +
							   count_header_properties(value))
			return jmap_fail_property(call,
				arena_printf(&call->op->arena, "bodyValues/%s", id),
				"A body value must have a value, and be neither truncated nor "
				"damaged");
	}
	return NULL;
}

static struct error *write_property(
	struct draft *draft, struct draft_header *header, const char *name, const json_t *value)
{
	struct header_property property;
	if (jmap_is_listed("mailboxIds keywords receivedAt bodyStructure bodyValues textBody "
			   "htmlBody attachments",
		    name))
		return NULL;
	if (!header_property_parse(name, true, &property))
		return jmap_fail_property(draft->call, name, "%s cannot be set", name);
	if (slice_starts_with_nocase(property.field, SLICE("Content-")))
		return jmap_fail_property(draft->call, name, "Only a body part can have %s", name);
	return draft_write_field(draft, header, name, &property, value);
}

/* ---- From textBody, htmlBody and attachments to a structure ---- */

/* Returns a copy of the part that may be changed, and records its path, so that errors can name the
 * client's part. */
static json_t *listed_copy(struct draft *draft, json_t *list, const char *name, size_t index)
{
	json_t *part = json_array_get(list, index);
	part = json_is_object(part) ? jmap_keep(draft->call, json_copy(part)) : part;
	draft->listed[draft->listed_count++] =
		(struct listed_part){part, arena_printf(draft->out->arena, "%s/%zu", name, index)};
	return part;
}

/* Returns the part's value for `property`, or NULL. `field` is the header field that can give the
 * value instead. */
static const json_t *given_value(json_t *part, const char *property, struct slice field)
{
	const char *name;
	json_t *value;
	json_object_foreach (part, name, value) {
		struct header_property header;
		if (!json_is_null(value) &&
			(strcmp(name, property) == 0 ||
				(header_property_parse(name, false, &header) &&
					slice_equal_nocase(header.field, field))))
			return value;
	}
	return NULL;
}

/* Reads textBody or htmlBody. *ret_part is NULL if the property is absent. */
static struct error *read_body(struct draft *draft, const json_t *email, const char *name,
	const char *type, json_t **ret_part)
{
	json_t *list = jmap_member(email, name);
	*ret_part = NULL;
	if (!list)
		return NULL;
	const json_t *given = given_value(json_array_get(list, 0), "type", SLICE("Content-Type"));
	struct slice text = json_slice(given);
	text = slice_trim(slice_range(text, 0, slice_find_char(text, ';')));
	if (json_array_size(list) != 1 || !json_is_object(json_array_get(list, 0)) ||
		(given && !slice_equal_nocase(text, slice_from_cstr(type))))
		return jmap_fail_property(
			draft->call, name, "%s must have one part of type %s", name, type);
	*ret_part = listed_copy(draft, list, name, 0);
	if (!given)
		jmap_put(*ret_part, "type", json_string(type));
	return NULL;
}

/* Combines `first`, which may be NULL, and the other parts. A single part needs no multipart. */
static json_t *combine(struct draft *draft, const char *type, json_t *first, json_t *others)
{
	if (!json_array_size(others))
		return first;
	if (first)
		json_array_insert(others, 0, first);
	return jmap_keep(draft->call, json_pack("{ss sO}", "type", type, "subParts", others));
}

/* A part that the HTML can refer to goes into `related`, unless its disposition is "attachment". */
static void sort_attachment(json_t *part, bool has_html, json_t *related, json_t *attached)
{
	const json_t *disposition = given_value(part, "disposition", SLICE("Content-Disposition"));
	bool is_related =
		has_html && given_value(part, "cid", SLICE("Content-ID")) &&
		!slice_starts_with_nocase(slice_trim(json_slice(disposition)), SLICE("attachment"));
	if (!disposition && json_is_object(part))
		jmap_put(part, "disposition", json_string(is_related ? "inline" : "attachment"));
	jmap_add(is_related ? related : attached, json_incref(part));
}

static struct error *arrange(struct draft *draft, const json_t *email, json_t **ret_root)
{
	json_t *attachments = jmap_member(email, "attachments"), *text, *html;
	json_auto_t *related = json_array(), *attached = json_array(), *alternatives = json_array();
	const size_t count = json_array_size(attachments);
	if (attachments && !json_is_array(attachments))
		return jmap_fail_property(
			draft->call, "attachments", "attachments must be an array");
	if (count > DRAFT_PARTS_MAX)
		return jmap_fail(draft->call, "tooLarge", "An Email can have at most %d parts",
			DRAFT_PARTS_MAX);
	draft->listed = ARENA_ARRAY(draft->out->arena, struct listed_part, count + 2);
	TRY(read_body(draft, email, "textBody", "text/plain", &text));
	TRY(read_body(draft, email, "htmlBody", "text/html", &html));
	for (size_t i = 0; i < count; i++)
		sort_attachment(
			listed_copy(draft, attachments, "attachments", i), html, related, attached);
	json_t *body = combine(draft, "multipart/related; type=\"text/html\"", html, related);
	if (text && body)
		jmap_add(alternatives, json_incref(body));
	if (text)
		body = combine(draft, "multipart/alternative", text, alternatives);
	*ret_root = combine(draft, "multipart/mixed", body, attached);
	return NULL;
}

static struct error *write_body(
	struct draft *draft, struct draft_header *header, const json_t *email)
{
	json_t *root = jmap_member(email, "bodyStructure");
	if (root && (jmap_member(email, "textBody") || jmap_member(email, "htmlBody") ||
			    jmap_member(email, "attachments")))
		return jmap_fail_property(draft->call, "bodyStructure",
			"bodyStructure excludes textBody, htmlBody and attachments");
	if (!root)
		TRY(arrange(draft, email, &root));
	if (root)
		return draft_write_part(draft, header, root, 0);
	draft_write_defaults(draft, header);
	buf_append(draft->out, SLICE("Content-Type: text/plain; charset=utf-8\r\n\r\n"));
	return NULL;
}

static struct error *fail_for_blobs(struct jmap_call *call, json_t *not_found)
{
	struct error *err = jmap_fail(call, "blobNotFound", "A body part names an unknown blob");
	json_t *ids = json_array(), *value;
	const char *id;
	json_object_foreach (not_found, id, value)
		jmap_add(ids, json_string(id));
	jmap_put(call->failure_json, "notFound", ids);
	return err;
}

struct error *draft_compose(
	struct jmap_call *call, json_t *email, blob_finder find, struct buf *out)
{
	json_auto_t *fields = json_object(), *not_found = json_object();
	struct draft draft = {call, find, out, jmap_member(email, "bodyValues"), not_found};
	struct draft_header header = {NULL, fields};
	const char *name;
	json_t *value;
	TRY(check_values(call, draft.values));
	json_object_foreach (email, name, value)
		if (!json_is_null(value))
			TRY(write_property(&draft, &header, name, value));
	TRY(write_body(&draft, &header, email));
	return json_object_size(not_found) ? fail_for_blobs(call, not_found) : NULL;
}
