#pragma once

/* The texts of a message as people see them (encoded words and transfer encodings decoded,
 * charsets made equal, HTML without its tags), and whether one of them holds a needle. What is
 * indexed is made of the same texts (format/search/search_texts.h), so the two agree. Needles are
 * folded (utf8_fold). Pure, any thread. */

#include "base/arena.h"
#include "format/header.h"
#include "format/mime.h"

/* Takes one text, UTF-8, that lives as long as the call; false: no more are wanted. */
typedef bool (*text_visitor)(void *context, struct arena *arena, struct slice text);

/* The text of a leaf of type text as it is shown, UTF-8; of at most its first `most` encoded bytes.
 */
struct slice part_shown_text(
	struct arena *arena, struct slice message, const struct mime_part *part, size_t most);

/* The charset of an HTML part whose header declares `label`. */
struct slice html_charset(struct slice label, struct slice html);

/* The functions that take a visitor return false if it stopped them. They may release what was
 * allocated after each text, so a visitor that keeps anything must not use the arena for it. */

/* The forms of a field's value: decoded, with single spaces, and as parsed addresses. */
bool field_value_visit(
	struct arena *arena, const struct header_field *field, text_visitor visit, void *context);

/* The forms of a field with its name: decoded, and with single spaces. */
bool field_whole_visit(
	struct arena *arena, const struct header_field *field, text_visitor visit, void *context);

/* The same for each field of a header. */
bool header_texts_visit(
	struct arena *arena, struct slice header, text_visitor visit, void *context);

/* Each text of the body: text parts, reports, the fields of attached messages and the names of
 * attachments. */
bool body_texts_visit(struct arena *arena, struct slice message, text_visitor visit, void *context);

/* The fields of each part of a multipart, which TEXT covers and BODY does not. */
bool part_headers_visit(
	struct arena *arena, struct slice message, text_visitor visit, void *context);

/* A visitor that stops at the first text with the needle. Its context is a `struct slice *`. */
bool text_lacks(void *folded, struct arena *arena, struct slice text);

/* Some field of the header holds it, its name included. */
bool header_contains(struct arena *arena, struct slice header, struct slice folded);

/* Some text of the body holds it. */
bool body_contains(struct arena *arena, struct slice message, struct slice folded);
