#pragma once

/* Parses mbox files ("From " lines), and the names of Maildir files and folders. Thread-safe. */

#include "format/date.h"

enum mbox_format {
	MBOX_AUTO, /* mboxcl2 for a message with a correct Content-Length, otherwise mboxrd */
	MBOX_RD,   /* every line matching ">*From " was quoted with one more '>' */
	MBOX_O,    /* only "From " was quoted, so an original ">From " is ambiguous */
	MBOX_CL,   /* mboxo with Content-Length */
	MBOX_CL2,  /* Content-Length without quoting */
};

struct mbox_message {
	struct slice from;       /* the "From " line, without its line end */
	struct slice body;       /* the raw bytes, up to the empty line before the next message */
	uint64_t received;       /* of the "From " line, else of Date; seconds since 1970, or 0 */
	enum mbox_format format; /* for mbox_content(); never MBOX_AUTO */
};

/* Consumes the next message from *rest. False at the end, or if *rest does not begin with "From
 * ". */
bool mbox_next(struct slice *rest, enum mbox_format format, struct mbox_message *ret_message);

/* Removes the quoting, and converts line ends to CRLF. */
struct slice mbox_content(struct arena *arena, struct slice body, enum mbox_format format);

/* Every bare LF becomes CRLF; borrows when there is none. */
struct slice lines_with_crlf(struct arena *arena, struct slice bytes);

/* "1204680122.27c448.host:2,FS" */
struct maildir_name {
	struct slice unique; /* stays when flags change */
	struct slice flags;  /* letters; empty: none */
};
struct maildir_name maildir_name_parse(struct slice file);

#define MAILDIR_KEYWORDS_MAX 26

/* Reads the keywords of the letters a to z from dovecot-keywords, with lines such as "0 Work".
 * Other lines are skipped. The names point into `text`, and are empty for unused letters. */
void maildir_keywords_parse(struct slice text, struct slice ret_names[static MAILDIR_KEYWORDS_MAX]);
