#pragma once

/* Searches whose results are kept up to date (RFC 5267 4.3). Private to front/imap. */

#include "front/imap/cmd/imap_search.h"

/* Limits per session. */
#define LIVE_SEARCHES_MAX 8
#define LIVE_KEYS_BYTES_MAX KIB(4)
/* The maximum number of messages read for one update of one search. */
#define LIVE_READ_MAX 1000

struct live_search;

/* Starts updating the results of a finished search, or sends NOUPDATE if it cannot. */
void imap_live_begin(
	struct imap_session *session, const struct imap_args *args, const struct search_run *run);

/* Is a search with this tag being updated? */
bool imap_live_has(struct imap_session *session, struct slice tag);

/* Ends all updates, when the mailbox is closed. */
void imap_live_end(struct imap_session *session);

/* Sends REMOVEFROM for expunged messages, with the sequence numbers from before the expunge. */
void imap_live_expunged(
	struct op *op, struct imap_session *session, const struct uid_set *expunged);

/* Sends ADDTO and REMOVEFROM for the messages that are new or changed in `now`. */
void imap_live_changed(struct op *op, struct imap_session *session, const struct snapshot *now,
	const struct snapshot_difference *difference);
