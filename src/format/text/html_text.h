#pragma once

/* Extracts the readable text of an HTML document, for searching. Tags, comments, scripts and styles
 * are dropped, character references are decoded, white space is collapsed, and blocks are separated
 * by line breaks. Link targets and image descriptions are appended after the text. Malformed HTML
 * is accepted, and time and memory are linear. Thread-safe. */

#include "base/arena.h"

/* Converts a document in UTF-8 to text in UTF-8, which is at most four times as long. */
struct slice html_to_text(struct arena *arena, struct slice html);

/* Like html_to_text(), but leaves out link targets, descriptions and the title, as a preview
 * requires. */
struct slice html_to_shown_text(struct arena *arena, struct slice html);

/* The charset that a <meta> element near the start declares; empty if none does. */
struct slice html_declared_charset(struct slice html);
