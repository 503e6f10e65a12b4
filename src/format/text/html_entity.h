#pragma once

/* Character references of HTML. Pure, any thread. */

#include "base/slice.h"

/* Some references stand for two characters. */
#define HTML_ENTITY_UTF8_MAX 8

/* Decodes the character reference at the start of `text`, which begins with `&`. *ret_length is the
 * reference's length, and *ret_utf8_len that of its UTF-8. All names of the HTML Standard are
 * known, and the oldest need no semicolon. Returns false if the reference is unknown. */
bool html_entity_decode(struct slice text, bool in_attribute, size_t *ret_length,
	char ret_utf8[static HTML_ENTITY_UTF8_MAX], size_t *ret_utf8_len);
