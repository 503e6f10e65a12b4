#pragma once

/* Converts a mail's charsets to UTF-8, and normalises and folds text for searching, with ICU.
 * Thread-safe. */

#include "base/arena.h"

/* Is the charset supported? An empty name means US-ASCII. */
bool charset_is_known(struct slice charset);

/* Converts to UTF-8, with U+FFFD for invalid bytes. False: the charset is unknown. The result
 * borrows from `bytes` if they are UTF-8 or ASCII already. */
bool charset_to_utf8(
	struct arena *arena, struct slice label, struct slice bytes, struct slice *ret_utf8);

/* Like charset_to_utf8(), but an unknown label counts as none. Text without a label, or labelled
 * US-ASCII, is read as UTF-8, ISO-2022-JP, UTF-16 or Windows-1252, depending on its bytes. */
struct slice charset_decode(struct arena *arena, struct slice label, struct slice bytes);

bool utf8_is_valid(struct slice text);

/* Converts to the composed normal form (NFC). Returns false for invalid UTF-8. The result may
 * borrow from `text`. */
bool utf8_to_nfc(struct arena *arena, struct slice text, struct slice *ret_nfc);

/* Returns the form in which searches compare text. Compatibility characters and case are folded
 * (NFKC_Casefold), and the result is decomposed (NFD), so that a base letter also matches where
 * combining marks follow it. Invalid bytes become U+FFFD. */
struct slice utf8_fold(struct arena *arena, struct slice text);

/* Does the text, once folded, contain the needle? It folds piece by piece in constant memory, and
 * releases what it allocates. */
bool utf8_contains(struct arena *arena, struct slice text, struct slice folded_needle);

/* Returns at most the first `count` characters of UTF-8 text. */
struct slice first_characters(struct slice text, uint64_t count);
