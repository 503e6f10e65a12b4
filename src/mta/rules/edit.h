#pragma once

/* Changes to a message: header fields, footers and removed attachments. Whatever an edit does not
 * concern stays as it is, byte for byte. Pure. */

#include "base/op.h"

enum edit_kind {
	EDIT_ADD_FIELD,
	EDIT_SET_FIELD,
	EDIT_REMOVE_FIELD,
	EDIT_PREFIX_SUBJECT,
	EDIT_FOOTER,
	EDIT_STRIP,
};

struct attachment_filter;

struct edit {
	enum edit_kind kind;
	struct slice name;                      /* of a field */
	struct slice text;                      /* UTF-8; a footer's lines end with LF */
	struct slice html;                      /* of a footer; empty: made from the text */
	const struct attachment_filter *filter; /* NULL: all attachments */
};

struct edits {
	struct edit *items;
	size_t count;
};

/* Orders lists of edits; 0 if they give the same message. */
int edits_compare(const struct edits *a, const struct edits *b);

/* The result is in the operation's arena, or is `content`. ERR_LIMIT: the attachments of this
 * message cannot be examined. */
MUST_CHECK struct error *edits_apply(
	struct op *op, const struct edits *edits, struct slice content, struct slice *ret_content);
