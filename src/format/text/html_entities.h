#pragma once

/* HTML's named character references. tools/generate-html-entities writes the table during the
 * build. */

#include <stddef.h>

struct html_entity {
	const char *name; /* with its semicolon, and once more without where that is allowed */
	const char *utf8;
};

/* The table is sorted by name. */
extern const struct html_entity html_entities[];
extern const size_t html_entity_count;
