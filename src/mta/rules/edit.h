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
	EDIT_REPLACE_PART, /* these come first, so that footers and the filters of strips apply */
	EDIT_SIGN, /* with the key in the file `name`; only the last counts, after all other edits
		    */
};

struct attachment_filter;

struct edit {
	enum edit_kind kind;
	struct slice name;                      /* of a field */
	struct slice text;                      /* UTF-8; a footer's lines end with LF */
	struct slice html;                      /* of a footer; empty: made from the text */
	const struct attachment_filter *filter; /* NULL: all attachments */
	/* Of a replaced part, whose content is `text` and whose file name is `name`. */
	size_t part;       /* its index in the unchanged message */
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
