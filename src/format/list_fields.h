#pragma once

/* The header fields that mail clients request for a message list, which the summary stores. Pure.
 */

#include "format/imap/section.h"

#define LIST_FIELDS_MAX_BYTES KIB(16)
#define REFERENCES_MAX 32

bool list_fields_include(struct slice name);

/* The list fields of a header, byte for byte and in their order, with the empty line that ends
 * them. Empty if they exceed LIST_FIELDS_MAX_BYTES. */
struct slice list_fields_pick(struct arena *arena, struct slice header);

/* Is the section HEADER.FIELDS of the whole message, with list fields only? */
bool list_fields_cover(const struct section *section);

/* The message ids in In-Reply-To and References, with their brackets and separated by spaces: the
 * parent first, then the thread's root, then the latest others. At most REFERENCES_MAX. */
struct slice header_references(struct arena *arena, struct slice header);
