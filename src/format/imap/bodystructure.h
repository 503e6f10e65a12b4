#pragma once

/* BODY and BODYSTRUCTURE (RFC 9051 7.5.2) printed from a scanned message. Pure, any thread. */

#include "base/buf.h"
#include "format/mime.h"

/* `extended`: BODYSTRUCTURE, otherwise BODY. Recursion is bounded by MIME_DEPTH_MAX. */
void bodystructure_print(struct buf *out, struct arena *scratch, struct slice message,
	const struct mime_part *part, bool extended);

/* Copies a printed BODY or BODYSTRUCTURE for an IMAP4rev1 client. RFC 3501 has message/global as a
 * basic part, without an envelope, a body and a line count. */
void bodystructure_copy_for_rev1(struct buf *out, struct slice printed);
