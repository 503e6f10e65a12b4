#pragma once

/* Computes a message's summary, which is stored so that FETCH and SEARCH rarely need the content.
 * Thread-safe. */

#include "base/op.h"

/* Increase it whenever mime_summarise changes its result for some message. The task `summaries`
 * then rebuilds the stored ones, which are served unchanged until then. */
#define SUMMARY_FORMAT 6
/* In a summary of an older format than this, the preview, the references, the list fields and
 * has_attachment are not used. */
#define SUMMARY_FORMAT_DETAILS 5
/* What clients are shown has not changed since this format. Format 3 added message_id_hash. */
#define SUMMARY_FORMAT_SHOWN 2

struct message_summary {
	uint32_t header_length; /* including the empty line */
	/* In IMAP syntax, without the item's name. They may contain literals. */
	struct slice envelope;
	struct slice body;
	struct slice bodystructure;
	int64_t sent_at;          /* seconds since 1970 of the Date field; 0 without one */
	uint64_t message_id_hash; /* of the Message-ID without brackets; 0 without one */
	/* The next four members are protocol-neutral. For a stored summary, message_details_find()
	 * fills them in. */
	struct slice preview;     /* UTF-8 */
	struct slice references;  /* see header_references() */
	struct slice list_fields; /* see list_fields_pick() */
	bool has_attachment;      /* some part is meant to be saved rather than shown */
	bool is_current;          /* SUMMARY_FORMAT_SHOWN or later: it will not change */
};

/* The slices live in the operation's arena. Malformed mail gets a best-effort summary. */
MUST_CHECK struct error *mime_summarise(
	struct op *op, struct slice message, struct message_summary *ret_summary);

/* Hashes a Message-ID, with or without its brackets. The value 0 is reserved for "none". */
uint64_t message_id_hash(struct slice value);
