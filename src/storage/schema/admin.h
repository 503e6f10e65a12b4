#pragma once

/* Administrators' tokens and tasks. */

#include "storage/schema/keys.h"

/* ---- tokens of administrators. Partition: 0, 0; kind 0: a token, kind 1: when it was last
 * used ---- */

struct admin_token {
	struct slice hash; /* SHA-256 of the secret */
	struct slice name;
	uint8_t role;
	struct slice domain; /* empty: all domains */
	uint64_t created_us;
	uint64_t expires_us;       /* 0: never */
	struct slice maker;        /* who created the token; empty: unknown */
	struct uuid maker_account; /* the creator's account; nil: not created by a user */
	struct slice tenant;       /* if set, the token covers this tenant's domains */
};

struct admin_token_use {
	uint64_t used_us;
};

extern const struct table admin_token_table;
extern const struct row_type admin_token_row;
extern const struct row_type admin_token_use_row;

/* ---- Administrators' tasks. Those of one data centre share a partition, which is changed by a CAS
 * on its revision. Partition: 0, data centre. ---- */

struct task_list {
	uint64_t revision;
};

enum task_state {
	TASK_QUEUED = 0,
	TASK_RUNNING = 1,
	TASK_DONE = 2,
	TASK_FAILED = 3,
	TASK_CANCELLED = 4
};

struct task {
	struct slice kind;
	struct slice subject; /* an address; empty: everything */
	uint32_t rate;        /* rows per second; 0: the configured rate */
	uint8_t state;        /* enum task_state */
	uint8_t is_cancelling;
	uint64_t created_us;
	uint64_t started_us; /* when the first run began */
	uint64_t ended_us;
	uint32_t runs;       /* how often a node has started or resumed it */
	struct uuid node_id; /* the current or last node to run it */
	struct slice node;   /* that node's name */
	struct uuid lease;   /* a new id for each run */
	uint64_t lease_until_us;
	struct slice cursor;   /* where to resume, in a format defined by the task's kind */
	struct slice counts;   /* varints, defined by the task's kind */
	struct slice findings; /* lines of text */
	uint32_t findings_left_out;
	struct slice error;  /* why it failed, or was retried */
	struct slice source; /* the source of the task's data, for display; empty: this server */
	/* Further input, defined by the task's kind. It may contain passwords, so it is never
	 * shown, and is erased when the task ends. */
	struct slice input;
	uint32_t abandoned; /* how many nodes died running the task since its last progress */
	struct uuid tenant; /* the subject's tenant (tenant_ref.h); from feature level 6 */
};

extern const struct table task_table;
extern const struct row_type task_list_row, task_row;

/* Keys, each in the arena. */
struct slice key_tasks(struct arena *arena, struct slice datacenter);
