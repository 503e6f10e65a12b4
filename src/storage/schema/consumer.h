#pragma once

/* Consumers of account logs: cursors, dead letters and usage. */

#include "storage/schema/keys.h"

/* ---- Cursors of log consumers. Partition: the account. The nil account's cursor is where a
 * consumer starts in accounts that have none. ---- */

enum cursor_row_kind { CURSOR_AT = 0, CURSOR_RETRY = 1 };

struct cursor {
	uint64_t modseq; /* the log is processed up to here */
};

/* The retry state of the next event, which has failed. It is obsolete once the cursor reaches that
 * event. */
struct cursor_retry {
	uint64_t modseq; /* the MODSEQ of the failed event */
	uint32_t attempts;
	uint64_t next_try_us;
	uint64_t first_failed_us;
	struct slice last_error;
};

extern const struct table cursor_table;
extern const struct row_type cursor_row, cursor_retry_row;

/* An event that a consumer gave up on, or a message that could not be indexed. With the nil mailbox
 * it stands for all new messages of the account. Partition: the day of the event's MODSEQ or of the
 * message's arrival, and the consumer. */
#define DEAD_LETTER_DAY_US (86400 * UINT64_C(1000000))

enum dead_letter_kind { DEAD_LETTER_EVENT = 0, DEAD_LETTER_MESSAGE = 1 };

struct dead_letter {
	uint32_t attempts;
	uint64_t first_failed_us;
	uint64_t failed_us; /* when the last attempt failed */
	struct slice last_error;
	struct slice address; /* the account's address at the time */
	struct uuid operation_id;
	struct slice payload; /* a copy of the log entry, which outlasts the log */
	uint64_t came_us;     /* this field and the rest are set only for messages */
	struct uuid message_id;
	struct slice path; /* the mailbox's name at the time */
};

extern const struct table dead_letter_table;
extern const struct row_type dead_letter_row;

/* The last known usage of each account, used only for reports. Partition: shard, domain. */
#define USAGE_SHARDS 16

struct usage {
	uint64_t modseq; /* the account's MODSEQ for these numbers */
	uint64_t bytes;
	uint64_t messages;
};

extern const struct table usage_table;
extern const struct row_type usage_row;

/* Keys, each in the arena. */
struct slice key_cursor_row(struct arena *arena, enum cursor_row_kind kind, struct slice consumer);
struct slice key_dead_letters(struct arena *arena, struct slice consumer, uint64_t modseq);
struct slice key_dead_letter(struct arena *arena, struct account_id account, uint64_t modseq);
struct slice key_dead_message(
	struct arena *arena, struct account_id account, struct mailbox_id mailbox, uint32_t uid);
struct slice key_usage_shard(struct arena *arena, uint8_t shard, struct slice domain);
struct slice key_usage(struct arena *arena, struct account_id account, struct slice domain);
