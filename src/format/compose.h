#pragma once

/* Writes the header fields and bodies of the messages that the server sends. Whatever text it is
 * given, a field stays one field, in ASCII (apart from internationalised addresses) and in short
 * lines. The buffer must be in an arena. Pure, any thread. */

#include "base/buf.h"

struct mailbox {
	struct slice name; /* without quoting; may be empty */
	struct slice address;
};

/* An unstructured field. Control characters become spaces, and RFC 2047 encodes the rest. */
void compose_field(struct buf *out, struct slice name, struct slice text);

/* Like compose_field(), for text from a script, which may have encoded words already. */
void compose_script_field(struct buf *out, struct slice name, struct slice text);

/* The address must be valid. */
void compose_mailbox(struct buf *out, const char *name, struct mailbox mailbox);

/* A group in an address list. If `name` is empty, the members are written without a group. */
struct mailbox_group {
	struct slice name;
	const struct mailbox *members;
	size_t count;
};

/* An address list. The addresses must be safe between angle brackets. */
void compose_groups(
	struct buf *out, struct slice name, const struct mailbox_group *groups, size_t count);

/* Writes a structured field from words that need no quoting or encoding, and folds it between
 * them. */
void compose_words(struct buf *out, struct slice name, const struct slice *words, size_t count);

/* Can SMTP carry these lines as they are, given 8BITMIME? */
bool has_proper_lines(struct slice text);

/* Content-Transfer-Encoding, the empty line and the text, whose last line gets a line break. */
void compose_body(struct buf *out, struct slice text);

/* The content fields, the empty line and the body of a part of this text type. */
void compose_text(struct buf *out, const char *type, struct slice text);

/* As compose_text(), for a MIME entity that a script supplies. Only its Content- fields are copied.
 * Returns NULL, or a static text that says what is wrong. */
MUST_CHECK const char *compose_entity(struct buf *out, struct slice entity);

/* Takes the next well-formed "<id>" off a Message-ID or References value; empty at the end. */
struct slice message_id_next(struct slice *rest);
