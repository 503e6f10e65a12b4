#pragma once

/* The list of nodes, the data that they share, and probes. */

#include "storage/schema/keys.h"

/* The row that a probe writes, reads or deletes to test a consistency level. */
struct probe {
	uint64_t at_us;
};

extern const struct table probe_table;
extern const struct row_type probe_row;

/* The node table has these partitions. (0, 0) lists the nodes that serve from these tables. (1,
 * minute) has their trace events of the operations that began in that minute. (2, period) has the
 * requests, made in that period below feature level 9, that every node end an account's sessions.
 * (4, 0) has certificate challenges, and (6, 0) has claims on notices. From level 9 on, (7, 0) has
 * those requests by process and number, and (7, 1) a copy of each process's latest one, under the
 * number 0. */
enum node_row_kind {
	NODE_SEEN = 0,
	NODE_STEPS = 1,
	NODE_ENDED = 2,
	NODE_REQUEST = 3,
	NODE_CHALLENGE = 4,
	NODE_UNLOCKED = 5,
	NODE_NOTICE = 6
};
#define NODE_REQUEST_SHARD 7
#define NODE_ENDED_PERIOD_US (600 * UINT64_C(1000000))

struct node {
	struct slice name;
	struct slice datacenter;
	struct slice version;
	uint64_t started_us;
	uint64_t seen_us;
	uint64_t replication_lag_us; /* struct replication_backlog */
	uint64_t unreplicated_messages;
	struct slice backup, shared_name, sts_id, replication; /* as in struct node_settings */
	struct slice host;
	struct slice content; /* as in struct node_settings */
	uint64_t collect_ms;  /* this field and the rest are as in struct node_info */
	struct slice followers;
	uint8_t lacks_bus;
	uint8_t has_stopped;
	struct slice key;
	uint8_t has_new_key;
};

struct node_steps {
	struct slice name;    /* the node's name */
	struct slice notes;   /* the trace events, as cluster/trail.c writes them */
	uint32_t left_out;    /* the number of events that did not fit */
	struct slice sent;    /* the consistency levels of each event */
	struct slice details; /* the text of each event */
};

struct node_ended {
	uint64_t at_us; /* sessions that began later may stay */
};

/* Stored in the partitions of NODE_ENDED, from feature level 4 on. */
struct node_unlocked {
	uint64_t at_us;
	struct slice client; /* an IP address that now counts as known for the user; may be empty */
};

struct node_request {
	uint64_t number; /* counts the requests of one process, from 1 */
	struct uuid account;
	uint8_t is_unlock; /* this field and the rest are as in struct ended_account */
	uint8_t includes_sender;
	struct slice client;
};

struct node_challenge {
	struct slice response;
};

struct node_notice {
	struct uuid node; /* the node that notifies the operator */
	uint64_t at_us;
};

extern const struct table node_table;
extern const struct row_type node_row;
extern const struct row_type node_steps_row;
extern const struct row_type node_ended_row;
extern const struct row_type node_unlocked_row;
extern const struct row_type node_request_row;
extern const struct row_type node_challenge_row;
extern const struct row_type node_notice_row;

/* Keys, each in the arena. */
struct slice key_node_steps(struct arena *arena, struct uuid node, uint64_t us);
struct slice key_node_request(struct arena *arena, struct uuid process, uint64_t number);
