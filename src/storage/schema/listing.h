#pragma once

/* The account-wide projections: thread keys, and messages by date. */

#include "storage/schema/keys.h"

/* The row type of both tables below. */
struct thread_pointer {
	struct uuid thread_id;
};

extern const struct row_type thread_pointer_row;

/* The thread that a key (mail/store/messages/threads.h) leads to. Partition: account, and the key
 * modulo the number of shards. */
#define THREAD_SHARDS 64
extern const struct table thread_key_table;

/* One row for each copy of a message, ordered by INTERNALDATE. Partition: account, period. */
extern const struct table message_date_table;

struct date_key {
	uint64_t date_us;
	struct message_id message;
	struct mailbox_id mailbox;
	uint32_t uid;
};

/* Periods last 30 days and count from 1. The last one, in 2138, also holds all later dates. */
uint32_t date_period(uint64_t date_us);

/* Keys, each in the arena. */
struct slice key_thread_shard(struct arena *arena, struct account_id account, uint64_t thread_key);
struct slice key_date_period(struct arena *arena, struct account_id account, uint32_t period);
struct slice key_date(struct arena *arena, const struct date_key *key);
bool key_date_read(struct slice bytes, struct date_key *ret_key);
