#pragma once

/* The header fields that report the verification of a message's S/MIME signature. */

#include "mta/smime/smime.h"

/* Do the fields that we prepend end with an empty line? The content is then all body, whatever it
 * looks like. */
static inline bool fields_end_header(struct slice our_fields)
{
	return slice_ends_with(our_fields, SLICE("\r\n\r\n"));
}

/* Does nothing without smime.ca_file. Otherwise removes the S/MIME status fields from both texts,
 * verifies the content, and, for a signed message, puts new ones before our other fields. The
 * results are in the operation's arena. */
struct smime_verdict smime_fields_renew(
	struct op *op, struct slice *inout_our_fields, struct slice *inout_content);
