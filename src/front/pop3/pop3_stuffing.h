#pragma once

/* Dot-stuffs a mail for POP3 (RFC 1939 3), in any number of pieces. A leading dot is doubled, a
 * bare LF becomes CRLF, and a line with a single dot ends the mail. It does no I/O. */

#include "base/buf.h"

struct pop3_stuffing {
	bool ends_in_crlf, had_cr;
	enum { LINE_EMPTY, LINE_CR, LINE_TEXT } line; /* the current line so far */
	bool is_in_body;
	bool is_limited;     /* TOP: stop after `lines_left` */
	uint64_t lines_left; /* of the body */
};

/* Appends the next piece. False: all requested lines have been written. */
bool pop3_stuff(struct pop3_stuffing *stuffing, struct buf *out, struct slice piece);

/* Completes the last line, and writes the terminating dot. */
void pop3_stuff_end(struct pop3_stuffing *stuffing, struct buf *out);
