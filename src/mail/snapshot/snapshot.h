#pragma once

/* A mailbox's UIDs, flags and MODSEQs at one moment. A snapshot is immutable and reference-counted,
 * so sessions share it, and read it without locks for as long as they like. It takes at most 16
 * bytes per message, and less for blocks that have not been read. Positions count from 0. */

#include "mail/model/flags.h"
#include "mail/model/uid_set.h"
#include "storage/schema/ids.h"

struct snapshot;

struct snapshot_message {
	uint32_t uid;
	uint16_t flags;
	uint16_t keyword_set; /* an index to pass to snapshot_keywords() */
	uint64_t modseq;
};

struct snapshot *snapshot_ref(struct snapshot *snapshot);
void snapshot_unref(struct snapshot *snapshot);

struct mailbox_id snapshot_mailbox(const struct snapshot *snapshot);
uint32_t snapshot_count(const struct snapshot *snapshot);
uint32_t snapshot_uidvalidity(const struct snapshot *snapshot);
uint32_t snapshot_uidnext(const struct snapshot *snapshot);

/* The mailbox's HIGHESTMODSEQ. */
uint64_t snapshot_highest_modseq(const struct snapshot *snapshot);

/* Returns the value to use for a client's MODSEQ in comparisons. That is 0 if the MODSEQ may come
 * from the server that the mailbox was migrated from, because such a value says nothing about the
 * order of changes here. */
uint64_t snapshot_own_modseq(const struct snapshot *snapshot, uint64_t modseq);
/* Had the mailbox been deleted when the snapshot was made? */
bool snapshot_is_deleted(const struct snapshot *snapshot);

/* Returns the message at `position`, which must be below the message count. */
struct snapshot_message snapshot_at(const struct snapshot *snapshot, uint32_t position);

/* Returns the first position whose UID is not below `uid`, or the message count if there is
 * none. */
uint32_t snapshot_lower_bound(const struct snapshot *snapshot, uint32_t uid);

/* The sum of the UIDs of the first `count` messages. */
uint64_t snapshot_uid_sum(const struct snapshot *snapshot, uint32_t count);

/* False when there is no such message. */
bool snapshot_find(const struct snapshot *snapshot, uint32_t uid, uint32_t *ret_position,
	struct snapshot_message *ret_message);

const struct keyword_set *snapshot_keywords(
	const struct snapshot *snapshot, const struct snapshot_message *message);

/* The mailbox's keywords, by bit. Borrowed from the snapshot. */
const struct keyword_names *snapshot_keyword_names(const struct snapshot *snapshot);

/* Counts the messages that have all flags of `with` and none of `without`. */
uint32_t snapshot_count_flags(const struct snapshot *snapshot, uint16_t with, uint16_t without);

/* Returns the position of the first message without \Seen, or the message count if there is
 * none. */
uint32_t snapshot_first_unseen(const struct snapshot *snapshot);

/* The differences between two snapshots of one mailbox, as UID sets in the arena. Blocks that both
 * share are skipped. */
struct snapshot_difference {
	struct uid_set expunged; /* in `before` only */
	struct uid_set added;    /* in `after` only */
	struct uid_set changed;  /* in both, with different MODSEQs */
};
void snapshot_diff(struct arena *arena, const struct snapshot *before, const struct snapshot *after,
	struct snapshot_difference *ret_difference);

/* Returns `after` with the `expunged` messages of `before` put back, for a client that may not be
 * sent EXPUNGE now. The result counts as complete only up to the MODSEQ of `before`. */
struct snapshot *snapshot_with_expunged(const struct snapshot *after, const struct snapshot *before,
	const struct uid_set *expunged);

size_t snapshot_memory(const struct snapshot *snapshot);
