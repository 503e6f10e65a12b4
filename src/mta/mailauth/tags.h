#pragma once

/* The tag=value lists of DKIM, ARC and DMARC (RFC 6376 3.2). Everything borrows from the text. */

#include "base/arena.h"

#define TAGS_MAX 32
#define TAG_LIST_BYTES_MAX KIB(32)

struct tag {
	struct slice name;
	struct slice value; /* with the white space around it */
};

struct tag_list {
	struct tag items[TAGS_MAX];
	size_t count;
};

/* Returns false if a tag is malformed or repeated, or the list is too long. The list then still has
 * the first occurrence of each well-formed tag within the limits. */
bool tags_parse(struct slice text, struct tag_list *ret_tags);

/* Returns NULL if the tag is absent. Names are case-sensitive. */
const struct tag *tags_find(const struct tag_list *tags, const char *name);

/* The trimmed value; ptr is NULL if the tag is absent. */
struct slice tags_value(const struct tag_list *tags, const char *name);

/* How often a list has this item, ignoring case and the white space around items. */
size_t list_count(struct slice list, char separator, struct slice item);

/* Decodes base64 that may contain white space and lack its padding. */
bool tag_base64(struct arena *arena, struct slice value, struct slice *ret_bytes);
