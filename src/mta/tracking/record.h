#pragma once

/* The record of one submitted mail, and its stored form. These functions do no I/O. */

#include "mail/store/documents/collection.h"
#include "mta/queue/queue.h"

/* The values of these enums are stored, and must not change. */
enum submission_undo { UNDO_PENDING, UNDO_FINAL, UNDO_CANCELLED };
enum submission_outcome {
	SUBMISSION_QUEUED,
	SUBMISSION_IN_MAILBOX,
	SUBMISSION_UNKNOWN,
	SUBMISSION_FAILED
};

/* One address that a recipient resolves to. The members of a group are not disclosed. */
struct submission_target {
	uint64_t address_hash;
	uint8_t outcome;
};

struct submission_address {
	struct slice address;
	struct slice parameters; /* as in SMTP */
};

struct submission_recipient {
	struct submission_address given;
	struct slice reply; /* the last reply, or that of a failure; empty: none yet */
	struct submission_target *targets;
	size_t target_count, target_capacity;
};

struct submission_record {
	struct uuid id; /* also the mail's id in the queue and in traces */
	struct uuid identity, email, thread;
	struct slice message_id;
	struct submission_address sender;
	struct submission_recipient *recipients;
	size_t recipient_count;
	uint64_t send_at_us, changed_us;
	uint8_t undo;
	bool is_accepted;  /* until this is set, it is unknown whether the mail will be sent */
	bool is_confirmed; /* `targets` is complete */
	bool is_destroyed; /* the record is kept only to stop its cancelled mail */
};

struct collection_item submission_record_encode(
	struct arena *arena, const struct submission_record *record);

/* The result borrows from the item. Returns ERR_CORRUPT if the item is malformed. */
MUST_CHECK struct error *submission_record_decode(
	struct op *op, const struct collection_item *item, struct submission_record *ret_record);

/* Sets the outcome of one of the recipient's targets, unless that outcome is final already. Without
 * a reply, a known target stays as it is. */
void submission_set_target(struct arena *arena, struct submission_recipient *recipient,
	struct submission_target target, struct slice reply);

/* Like submission_set_target(), with a recipient's state from the queue. The record borrows nothing
 * from `state`. */
void submission_take_state(
	struct arena *arena, struct submission_record *record, const struct queue_recipient *state);

struct submission_status {
	enum submission_outcome outcome;
	struct slice reply;
};

/* The outcome for all of a recipient's targets together. */
struct submission_status submission_status_of(
	const struct submission_record *record, const struct submission_recipient *recipient);
