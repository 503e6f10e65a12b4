#pragma once

/* Tasks: long work that an administrator starts, monitors and cancels, such as repairs and checks.
 * A task is a stored row, so any node of the data centre can run it, and can resume it after its
 * node was killed. Thread-safe. */

#include "storage/engine/engine.h"
#include "storage/schema/admin.h"

#define TASK_COUNTS_MAX 16
/* The maximum length of the list, including ended tasks. */
#define TASKS_MAX 256
/* Extra slots in the list, for backups and for the tasks that start by themselves. */
#define TASKS_RESERVED 64
/* The maximum size of one task's findings. */
#define TASK_FINDINGS_BYTES 4096

struct task_run;
struct task_phase;

struct task_kind {
	const char *name;
	const char *help;          /* one sentence */
	bool takes_account;        /* the subject may be one account */
	bool takes_mailbox;        /* the subject may be a mailbox or one message */
	bool takes_input;          /* the task requires an input, which only this kind can decode */
	bool has_options;          /* the task's input is optional */
	bool is_backup;            /* only a node's backup thread runs the task */
	bool has_own_thread;       /* the task can take days, so it occupies no worker */
	const char *const *counts; /* the names of its counters, NULL-terminated */
	unsigned parts;            /* options for `step` */
	void (*begin)(struct task_run *run); /* may be NULL, as may `end` */
	/* Does one step, and advances the run's cursor. *ret_more is false after the last. An error
	 * must leave the cursor and the counts unchanged, so that the step can be repeated. */
	struct error *(*step)(struct op *op, struct task_run *run, bool *ret_more);
	void (*end)(struct task_run *run);
	/* Removes unfinished work after a cancellation on this node, which may have interrupted a
	 * step. May be NULL. */
	struct error *(*cancelled)(struct op *op, struct task_run *run);
	const struct task_phase *phases; /* for a kind that runs other kinds in sequence */
	bool (*runs_here)(const struct task *task); /* NULL: any node may take the task */
};

extern const struct task_kind task_kinds[];
extern const size_t task_kind_count;

/* Returns NULL for an unknown kind. */
const struct task_kind *task_kind_find(struct slice name);

const char *task_state_name(enum task_state state);

struct task_entry {
	struct uuid id;
	struct task task;
	bool must_yield; /* set by task_write(): another tenant needs this task's worker */
};

struct task_request {
	struct slice kind;
	struct slice subject; /* see struct task_subject; empty: everything */
	uint32_t rate;        /* maximum rows per second; 0: tasks.rate */
	/* Where the task's data comes from, for display; empty: this server. */
	struct slice source;
	struct slice input;
	/* The tenant whose share of the list and workers the task uses, or nil. */
	struct uuid tenant;
};

/* A task's subject: "alice@example.org", "alice@example.org/Archive/2024", or for one message
 * "alice@example.org/INBOX;UID=17". */
struct task_subject {
	struct slice address; /* normalised */
	struct slice path;    /* empty: all mailboxes */
	uint32_t uid;         /* 0: all messages */
};

/* The result borrows from `text`. */
struct task_subject task_subject_parse(struct slice text);
struct slice task_subject_print(struct arena *arena, const struct task_subject *subject);

/* ERR_INVALID: the kind is unknown or does not take this subject. ERR_LIMIT: the list is full of
 * unfinished tasks, or the tenant has its share of it. */
MUST_CHECK struct error *task_submit(struct op *op, struct engine *engine,
	const struct task_request *request, struct uuid *ret_id);

/* Lists work that the caller has already done as a task that has ended. No runner takes it, so its
 * kind may be any name. */
MUST_CHECK struct error *task_record(
	struct op *op, struct engine *engine, const struct task *ended, struct uuid *ret_id);

/* Submits a task of this kind without a subject, unless such a task is queued, is running, or was
 * submitted less than `interval_us` ago. A failed task counts for a day at most. Concurrent calls
 * on several nodes submit only one task. */
MUST_CHECK struct error *task_submit_due(
	struct op *op, struct engine *engine, struct slice kind, uint64_t interval_us);

/* Submits the repair of an account in which a read found damage, unless one was submitted in the
 * last ten minutes. ERR_LIMIT: another repair is waiting or running, so try again later. This keeps
 * widespread damage from filling the list and occupying every worker. */
MUST_CHECK struct error *task_submit_repair(
	struct op *op, struct engine *engine, struct slice address);

/* Lists the tasks, oldest first. */
MUST_CHECK struct error *task_list(
	struct op *op, struct engine *engine, struct task_entry **ret_tasks, size_t *ret_count);
MUST_CHECK struct error *task_get(
	struct op *op, struct engine *engine, struct uuid id, struct task_entry *ret_task);

/* A queued task is cancelled at once. A running one is marked, and its node cancels it within about
 * a second. ERR_INVALID: it has already ended. */
MUST_CHECK struct error *task_cancel(struct op *op, struct engine *engine, struct uuid id);

/* Takes a failed task off the list. ERR_INVALID: it has not failed, or a scrub still needs it. */
MUST_CHECK struct error *task_dismiss(struct op *op, struct engine *engine, struct uuid id);

/* Decodes the task's counters, in the order of its kind's names. Missing ones are 0. */
void task_counts(const struct task *task, uint64_t ret_counts[TASK_COUNTS_MAX]);

static inline bool task_has_ended(const struct task *task)
{
	return task->state >= TASK_DONE;
}
