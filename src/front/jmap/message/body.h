#pragma once

/* The parts of a message as JMAP sees them, and which of them are its text, its HTML and its
 * attachments (RFC 8621 section 4.1.4). It does no I/O. */

#include "format/mime.h"

struct body_part {
	const struct mime_part *mime;
	const char *id;    /* IMAP's section number; NULL for a multipart */
	struct slice type; /* in lower case, with the subtype */
	struct slice name; /* decoded; empty if it has none */
	struct body_part *children;
	size_t child_count;
};

struct part_list {
	const struct body_part **items;
	size_t count;
};

struct body {
	struct slice message;
	struct body_part root;
	struct part_list leaves, text, html, attachments;
};

struct body *body_read(struct arena *arena, struct slice message);
