#pragma once

/* Reads a range of a message, or of a decoded part, in verified pieces. */

#include "mail/store/content/parts.h"

struct download {
	struct mail_store *store;
	struct message message;
	uint64_t at, end; /* what is left: offsets in the message, or else in the decoded part */
	/* Set only for an encoded part. */
	enum transfer_encoding encoding;
	struct slice segments; /* borrowed from the part map */
	uint64_t body_start;
	/* Links the download into a list between download_hold() and download_release(). */
	struct download *next, **link;
};

struct download download_of_range(
	struct mail_store *store, const struct message *message, uint64_t from, uint64_t to);
struct download download_of_part(
	struct mail_store *store, const struct message *message, const struct mapped_part *part);

/* Narrows the download to at most `length` bytes from `offset`. */
void download_clip(struct download *download, uint64_t offset, uint64_t length);

static inline uint64_t download_left(const struct download *download)
{
	return download->end - download->at;
}

/* Reads the first piece. Call it before the reply begins. If an earlier download of this content
 * was aborted because of damage, the call first verifies the whole range, because a client that is
 * disconnected each time would retry for ever. */
MUST_CHECK struct error *download_first(
	struct op *op, struct download *download, struct slice *ret_piece);

/* After an error, close the connection without ending the reply. */
MUST_CHECK struct error *download_next(
	struct op *op, struct download *download, struct slice *ret_piece);

/* Reads all that is left, as one piece. */
MUST_CHECK struct error *download_rest(
	struct op *op, struct download *download, struct slice *ret_bytes);

/* Keeps this node's garbage collection away from the message. The download must not move until it
 * is released. Releasing one that is not held does nothing. */
void download_hold(struct download *download);
void download_release(struct download *download);
bool download_is_running(struct message_id message);
