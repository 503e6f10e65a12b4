#pragma once

/* Changes to a message: header fields, footers, removed or replaced parts, and a signature.
 * Whatever an edit does not concern stays as it is, byte for byte. */

#include "base/op.h"

enum edit_kind {
	EDIT_ADD_FIELD,
	EDIT_SET_FIELD,
	EDIT_REMOVE_FIELD,
	EDIT_PREFIX_SUBJECT,
	EDIT_FOOTER,
	EDIT_STRIP,
	EDIT_REPLACE_PART, /* applied first, so that footers and strip filters see the result */
	EDIT_SIGN, /* signs with the key file `name` after all other edits; only the last counts */
};

struct attachment_filter;

struct edit {
	enum edit_kind kind;
	struct slice name;                      /* the field's name */
	struct slice text;                      /* UTF-8; a footer's lines end with LF */
	struct slice html;                      /* a footer's HTML; empty: made from the text */
	const struct attachment_filter *filter; /* NULL: all attachments */
	/* For a replaced part, `text` is the content and `name` is the file name. */
	size_t part;       /* the part's index in the unchanged message */
	struct slice type; /* empty: as before */
	bool is_attachment;
};

struct edits {
	struct edit *items;
	size_t count;
};

void edits_append(struct arena *arena, struct edits *edits, const struct edit *more, size_t count);

/* Orders lists of edits; 0 if they give the same message. */
int edits_compare(const struct edits *a, const struct edits *b);

/* The result is in the operation's arena, or is `content`. ERR_LIMIT: the attachments of this
 * message cannot be examined. */
MUST_CHECK struct error *edits_apply(
	struct op *op, const struct edits *edits, struct slice content, struct slice *ret_content);
