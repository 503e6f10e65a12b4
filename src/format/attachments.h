#pragma once

/* Finds a message's attachments: the parts that are not its own text (find_text.h), and need an
 * external text extractor. Thread-safe. */

#include "base/arena.h"

struct attachment_rules {
	/* Media types to skip, in the format of media_type_is_listed(). NULL: none. */
	const char *left_out;
	uint64_t bytes; /* larger parts, before decoding, are skipped */
};

/* The limit per message. Later attachments are skipped. */
#define ATTACHMENTS_MAX 20

/* Receives one attachment's decoded content, valid during the call. It returns false to stop. */
typedef bool (*attachment_visitor)(void *context, struct arena *arena, struct slice content);

/* Releases the arena's allocations after each attachment. */
void attachments_visit(struct arena *arena, struct slice message,
	const struct attachment_rules *rules, attachment_visitor visit, void *context);

/* Would attachments_visit() find any attachment? */
bool attachments_are_there(
	struct arena *arena, struct slice message, const struct attachment_rules *rules);

/* `list` has space-separated types, such as "text/plain". A star as the subtype matches all
 * subtypes. Case is ignored. */
bool media_type_is_listed(const char *list, struct slice type, struct slice subtype);
