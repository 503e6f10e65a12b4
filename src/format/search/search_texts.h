#pragma once

/* The input of a search index: a message's texts from find_text.h, folded, and grouped by the parts
 * that SEARCH can name (RFC 9051 6.4.4). If a search finds a needle in a part, the folded needle is
 * a substring of that part's text here. Thread-safe. */

#include "base/arena.h"

/* Increase this whenever the texts extracted from a message change. Indexes are then rebuilt. */
#define SEARCH_TEXTS_VERSION 5

enum text_field {
	TEXT_SUBJECT,
	TEXT_FROM,
	TEXT_TO,
	TEXT_CC,
	TEXT_BCC,
	TEXT_OTHER_FIELDS, /* of the header and of MIME parts, names included */
	TEXT_BODY,
	TEXT_FIELD_COUNT,
};

struct search_texts {
	struct slice fields[TEXT_FIELD_COUNT]; /* texts of one part are separated by line breaks */
	bool is_whole;                         /* false: truncated at the limit */

	/* The folded text that an extractor has read from the attachments, and its INDEX_ATTACHED_*
	 * state (index.h). search_texts_make() does not set them, and the fingerprint ignores
	 * them. */
	struct slice attached;
	unsigned attached_state;
};

/* Returns the group of the header field with this name, ignoring case. */
enum text_field text_field_of(struct slice name);

/* At most `limit` bytes of text in all. */
void search_texts_make(struct arena *arena, struct slice message, size_t header_length,
	size_t limit, struct search_texts *ret_texts);

/* Returns a hash of the texts. It never exceeds INT64_MAX, so that every index can store it. */
uint64_t search_texts_fingerprint(const struct search_texts *texts);

/* Returns a non-zero hash of the rules that produce the texts. An index built under another value
 * is unusable. */
uint32_t search_texts_rules(void);
