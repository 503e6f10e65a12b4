#pragma once

/* One client's view of its selected mailbox, which maps sequence numbers to messages. It shows one
 * snapshot, and moves to a later one only when the protocol allows the changes to be reported. A
 * session owns its view. These functions do no I/O. */

#include "front/imap/parse/imap_parser.h"
#include "mail/model/uid_cursor.h"
#include "mail/snapshot/snapshot.h"

struct imap_view {
	struct snapshot *shown;     /* owns a reference */
	struct uid_set recent;      /* \Recent to this session; its ranges are on the heap */
	uint32_t recent_reported;   /* the number in the last RECENT response */
	uint64_t keywords_reported; /* a hash of the keywords in the last FLAGS response */
	bool is_behind;             /* an EXPUNGE is deferred, and usually all later changes too */
	/* Flag changes after this MODSEQ were suppressed by NOTIFY. 0: the client has all flags of
	 * `shown`. */
	uint64_t flags_reported_to;
	/* The result of SEARCH RETURN (SAVE), on the heap. */
	struct uid_range *saved;
	size_t saved_count;
};

/* Takes over the caller's reference to the snapshot. */
struct imap_view *imap_view_new(struct snapshot *takes);
void imap_view_free(struct imap_view *view);

/* Moves the view to `takes`, and takes the reference. */
void imap_view_move(struct imap_view *view, struct snapshot *takes);

/* Returns the MODSEQ up to which the client is up to date. */
uint64_t imap_view_modseq(const struct imap_view *view);

/* Returns 0 if the UID is not in the view. */
uint32_t imap_view_sequence(const struct imap_view *view, uint32_t uid);

/* Resolves a sequence set or UID set to UIDs. ERR_INVALID (BAD): a sequence number is beyond the
 * view. */
MUST_CHECK struct error *imap_view_uids(struct op *op, struct imap_args *args,
	const struct imap_view *view, const struct imap_sequence *sequence, bool by_uid,
	struct uid_set *ret_uids);

/* Like imap_view_uids(), for a search key, where numbers beyond the last message match nothing. */
void imap_view_existing_uids(struct arena *arena, const struct imap_view *view,
	const struct imap_sequence *sequence, bool by_uid, struct uid_set *ret_uids);

/* Makes the UIDs from `first` to below `end` \Recent. Calls come in ascending order. */
void imap_view_add_recent(struct imap_view *view, uint32_t first, uint32_t end);

/* Counts the messages of the snapshot that are \Recent to this session. */
uint32_t imap_view_count_recent(const struct imap_view *view, const struct snapshot *snapshot);

void imap_view_save(struct imap_view *view, const struct uid_set *uids);

void uid_set_intersect(struct arena *arena, const struct uid_set *a, const struct uid_set *b,
	struct uid_set *ret_both);

/* Splits `set` into the UIDs that are in the snapshot and those that are not. Either result may be
 * NULL. */
void uid_set_split(struct arena *arena, const struct uid_set *set, const struct snapshot *snapshot,
	struct uid_set *ret_there, struct uid_set *ret_gone);
