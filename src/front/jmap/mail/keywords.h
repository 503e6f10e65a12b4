#pragma once

/* Maps an Email's keywords to the flags and keywords of its copies (RFC 8621 section 4.1.1). */

#include "front/jmap/core/call.h"
#include "mail/catalog/catalog.h"

struct jmap_keyword {
	uint16_t flag;     /* not 0: a system flag */
	struct slice name; /* as it is stored */
};

/* Returns false if the keyword cannot be stored. The name is borrowed. */
bool jmap_keyword_parse(struct slice text, struct jmap_keyword *ret_keyword);

/* Does any visible copy have the keyword? */
bool jmap_has_keyword(const struct catalog_message *message, struct jmap_keyword keyword);

/* Both return a new set of lower-case keywords: of one copy, or of all visible copies. */
json_t *jmap_keywords_of_copy(const struct catalog_copy *copy);
json_t *jmap_keywords_of(const struct catalog_message *message);

/* Checks a client's set, and returns it in lower case. NULL stands for the empty set. */
MUST_CHECK struct error *jmap_keywords_read(
	struct jmap_call *call, json_t *given, json_t **ret_set);

/* The flags and names of a checked set. The names are in the arena. */
struct flag_change jmap_keywords_to_flags(struct arena *arena, json_t *set, enum flag_mode mode);
