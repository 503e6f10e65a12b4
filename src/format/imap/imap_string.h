#pragma once

/* Strings as IMAP writes them (RFC 9051 4.3): quoted where that is possible, else a literal. Pure,
 * any thread. */

#include "base/buf.h"

/* NULs are dropped, because no string may contain them. */
void imap_print_string(struct buf *out, struct slice text);

/* NIL when the slice has no pointer. */
void imap_print_nstring(struct buf *out, struct slice text);

/* Prints a quoted string that may contain UTF-8, for mailbox names in IMAP4rev2. The text must have
 * no NUL, CR or LF. */
void imap_print_utf8(struct buf *out, struct slice text);
