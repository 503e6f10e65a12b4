#pragma once

/* A scanner for the XML that S3 answers with. Tolerant of what different stores write (prefixes,
 * attributes, unknown elements), strict about limits; document types are refused. Pure, any thread.
 * It is not Expat, because XML 1.0 forbids control characters that a key may have: one foreign
 * object would fail a whole listing.
 */

#include "base/buf.h"

#define XML_DEPTH_MAX 16

enum xml_event {
	XML_OPEN,  /* name */
	XML_TEXT,  /* text: a piece of an element's text, entities decoded */
	XML_CLOSE, /* name */
	XML_END,   /* the document is complete */
	XML_BROKEN,
};

struct xml {
	struct slice rest;
	struct arena *arena; /* decoded text is put here */
	size_t depth;        /* elements open */
	struct slice open[XML_DEPTH_MAX];
	bool is_started;   /* the root has been opened */
	bool is_closing;   /* the next event closes a self-closing element */
	struct slice name; /* without its prefix; borrows from the document */
	struct slice text;
};

void xml_init(struct xml *xml, struct arena *arena, struct slice document);

/* Returns the next event. XML_END and XML_BROKEN are final. */
enum xml_event xml_next(struct xml *xml);

/* Appends `text` with &, < and > escaped. */
void xml_escape(struct buf *out, struct slice text);
