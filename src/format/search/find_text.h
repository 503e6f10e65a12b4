#pragma once

/* Extracts a message's texts as a reader sees them: with encoded words and transfer encodings
 * decoded, converted to UTF-8, and without HTML tags. It also searches them for a needle, which
 * must be folded (utf8_fold). The index is built from the same texts (search_texts.h), so both give
 * the same results. Thread-safe. */

#include "base/arena.h"
#include "format/header.h"
#include "format/mime.h"

/* Receives one UTF-8 text, valid during the call. It returns false to stop. */
typedef bool (*text_visitor)(void *context, struct arena *arena, struct slice text);

/* Returns the displayed text of a text part in UTF-8, from at most its first `most` encoded
 * bytes. */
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

/* Does a field of the header contain the needle? Field names count too. */
bool header_contains(struct arena *arena, struct slice header, struct slice folded);

/* Does a text of the body contain the needle? */
bool body_contains(struct arena *arena, struct slice message, struct slice folded);
