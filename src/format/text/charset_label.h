#pragma once

/* Maps the labels that mail gives its charset to the charset that senders mean. Pure, any thread.
 */

#include "base/slice.h"

enum charset_kind {
	CHARSET_PLAIN, /* ASCII text reads as ASCII */
	CHARSET_UTF8,
	CHARSET_UNDECLARED, /* US-ASCII, or a label that says nothing: 8-bit text has to be detected
			     */
	CHARSET_LATIN10,    /* ISO-8859-16, which ICU lacks */
	CHARSET_SHIFTING,   /* 7-bit with escape sequences */
	CHARSET_UTF7,
	CHARSET_WIDE, /* UTF-16 and UTF-32 */
};

struct charset {
	const char *converter; /* ICU's name */
	enum charset_kind kind;
	const char *labels; /* lower-case letters and digits, each label between spaces */
};

/* Ignores case, punctuation and a leading "x-". An empty label is US-ASCII. NULL: unknown. */
const struct charset *charset_find(struct slice label);
