#pragma once

/* Within src/mta/rules: the edits that rewrite MIME parts. */

#include "base/buf.h"
#include "format/header.h"
#include "mta/rules/edit.h"
#include "mta/rules/patterns.h"

/* An attachment is removed if its name or its type matches. */
struct attachment_filter {
	struct patterns names, types;
};

/* Builds a message from the original and replacements for some of its parts, in order. */
struct rewrite {
	struct slice content;
	struct buf out;
	size_t copied; /* the bytes of `content` copied so far */
	bool has_changed;
};

/* Copies up to the part, then the fields of its header that `drops` does not name. The caller
 * appends further fields, an empty line and the body to `out`. */
void rewrite_part(
	struct rewrite *rewrite, const struct mime_part *part, bool (*drops)(struct slice name));
struct slice rewrite_finish(struct rewrite *rewrite);

/* Predicates for `drops`. In this order, they select every Content- field, the fields that describe
 * the encoded bytes, and those fields together with the type. */
bool is_content_field(struct slice name);
bool is_coding_field(struct slice name);
bool is_type_or_coding_field(struct slice name);

void append_field(struct buf *out, const struct header_field *field);
void append_base64_lines(struct buf *out, struct slice bytes);

/* Appends Content-Transfer-Encoding, the empty line and a 7-bit body. `rest` is what follows the
 * part in the message. */
void append_encoded_body(struct buf *out, struct slice bytes, bool is_text, struct slice rest);

/* The MIME scanner invents an implicit part for a multipart without a boundary line. Such a part
 * cannot get header fields. */
static inline bool part_is_implicit(const struct mime_part *part)
{
	return part->parent && part->header_start == part->body_start;
}

/* Is the part a signed or encrypted container, or a signature? */
bool part_is_protected(const struct mime_part *part);

/* edit.c. A folded and encoded field, without its last line break. */
struct buf field_of(struct arena *arena, struct slice name, struct slice value);

/* edit_sign.c. Signs the message with S/MIME. */
MUST_CHECK struct error *message_sign(
	struct op *op, struct slice content, const struct edit *edit, struct slice *ret_content);

/* footer.c */
struct slice footer_add(struct arena *arena, struct slice content, const struct edit *edit);

/* replace.c. A part that is signed, encrypted, malformed or in an unknown encoding is never
 * replaced. Of several replacements of one part, the last counts. */
bool part_is_replaceable(struct message_view *view, struct view_part *part);
bool replacement_is_text(const struct edit *edit, const struct view_part *part);
const struct edit *replacement_find(const struct edits *edits, size_t part);
struct slice parts_replace(struct arena *arena, struct slice content, const struct edits *edits);

/* strip.c */
MUST_CHECK struct error *attachments_strip(struct op *op, struct slice content,
	const struct attachment_filter *filter, struct slice *ret_content);
