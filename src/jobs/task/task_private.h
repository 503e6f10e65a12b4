#pragma once

/* Declares what the files of jobs/task share: the stored task list, the state of a running task,
 * and the steps of the task kinds. */

#include "base/health.h"
#include "users/directory/accounts.h"
#include "base/sync.h"
#include "mail/store/store.h"
#include "search/indexer/search.h"
#include "jobs/task/runner.h"
#include "jobs/task/task.h"
#include "storage/schema/admin.h"

/* ---- The list ---- */

struct task_holder {
	struct uuid node_id;
	struct slice node;
	/* A UUIDv7 that was made when this process started. A lease of the same node that is older
	 * belongs to a dead process. */
	struct uuid born;
	uint64_t lease_us;
	uint64_t keep_us; /* how long ended tasks are kept */
	unsigned workers; /* the number of the node's workers, which the tenants share */
	/* The holder takes only the scrub of all accounts and its parts, which no other holder
	 * takes. */
	bool is_scrubber;
	bool is_for_backups; /* takes only the kinds with `is_backup` */
	bool starts_threads; /* takes only the kinds with `has_own_thread` */
};

/* Takes the lease of a task that is queued or whose lease has expired, unless a conflicting task
 * with the same subject is running. Tenants are served round-robin, each with its oldest task. It
 * also removes old ended tasks. */
MUST_CHECK struct error *task_take(struct op *op, struct engine *engine,
	const struct task_holder *holder, struct task_entry *ret_task, bool *ret_found);

/* Writes the task's progress, renews the lease, and updates task.is_cancelling. Any state but
 * TASK_RUNNING gives up the lease. *ret_lost: another holder has the lease or the task is gone, so
 * nothing was written. */
MUST_CHECK struct error *task_write(struct op *op, struct engine *engine,
	const struct task_holder *holder, struct task_entry *inout_task, bool *ret_lost);

/* Renews the lease without writing progress. It does nothing if another holder has the lease. */
MUST_CHECK struct error *task_renew(struct op *op, struct engine *engine,
	const struct task_holder *holder, struct uuid id, struct uuid lease);

/* ---- sharing.c ---- */

/* The task list, and the holder for which a task is to be chosen. */
struct task_roster {
	const struct task_entry *tasks;
	size_t count;
	const struct task_holder *holder;
	uint64_t now_us;
};

/* Returns true if the task is stored as running, but its node has gone. */
bool task_is_abandoned(const struct task_roster *roster, const struct task *task);

/* Fails with ERR_LIMIT if the list is full, or the task's tenant has used up its share of the
 * list. */
MUST_CHECK struct error *task_check_room(struct op *op, const struct task_entry *tasks,
	size_t count, const struct task *task, bool is_reserved);
/* Returns the task that the holder should take next, or NULL if there is none. */
const struct task_entry *task_choose(const struct task_roster *roster);
/* Should this running task return to the list, so that another tenant gets its worker? */
bool task_must_yield(const struct task_roster *roster, const struct task *task);

/* ---- The kinds ---- */

/* The state of a running task. */
struct task_run {
	struct mail_store *store;
	struct accounts *accounts;
	struct search *search; /* NULL: there is no index */
	const struct task_kind *kind;
	const struct task *task; /* the stored task, as it was when this run took it */
	/* The position at which the next step starts. A successful step advances it. The buffer is
	 * on the heap. */
	struct buf cursor;
	uint64_t counts[TASK_COUNTS_MAX];
	struct buf findings;
	uint32_t findings_left_out;
	struct uuid id;
	/* For a backup: the content store below compression and encryption. */
	struct blob_store *stored;
	void *own; /* private to the kind */
	/* Called with the number of rows that a step handles, and may sleep to keep the rate. It
	 * returns false if the task must stop. May be NULL. */
	bool (*pace)(void *context, size_t rows);
	void *pace_context;
	uint64_t *rate; /* a step may set it to replace tasks.rate; NULL if nothing paces the run */
	struct scrub_share *share; /* for a divided scrub; NULL: the scrub covers all accounts */
};

/* Adds a line to the report. A line that does not fit is only counted. */
void task_add_finding(struct task_run *run, struct slice line);
void task_set_cursor(struct task_run *run, struct slice cursor);

struct task_account {
	bool found;
	struct account_id account;
	struct slice key;     /* pass it as `after` to find the next account */
	struct slice address; /* the account's id if the address is unreadable */
	bool is_here;         /* the account exists, and its home is this data centre */
};

/* Finds the next account after the key `after`. If the task's subject is one account, only that
 * account is found. */
MUST_CHECK struct error *task_next_account(
	struct op *op, struct task_run *run, struct slice after, struct task_account *ret_next);

/* Like task_next_account(), but ignores the task's subject, and sets only `found`, `account` and
 * `key`. */
MUST_CHECK struct error *task_next_stored_account(
	struct op *op, struct task_run *run, struct slice after, struct task_account *next);

/* Does one step of a task that handles one account in each step. It calls `visit` for the next
 * account if this data centre is its home, and then moves the cursor past the account. */
MUST_CHECK struct error *task_visit_next_account(struct op *op, struct task_run *run,
	struct error *(*visit)(struct op *, struct task_run *, const struct task_account *),
	bool *ret_more);

/* Sets `address` and `is_here` for the account whose id is in inout_account->account. */
MUST_CHECK struct error *task_locate_account(
	struct op *op, struct task_run *run, struct task_account *inout_account);

/* Handles the result of one account. An error that concerns only this account is counted and
 * reported, and NULL is returned so that the task continues. An account that was removed meanwhile
 * is no error. */
MUST_CHECK struct error *task_account_failed(struct op *op, struct task_run *run,
	const struct task_account *account, struct error *err, uint64_t *failed);

struct account_repair_report;

/* Adds the counts and findings of one account's repair to the task's report. `err` is the result of
 * that repair. */
MUST_CHECK struct error *task_report_repairs(struct op *op, struct task_run *run,
	const struct task_account *account, const struct account_repair_report *report,
	struct error *err);

/* Returns the index of the counter with this name, or -1 if the kind has no such counter. */
int task_count_index(const struct task_kind *kind, const char *name);

/* ---- phases.c ---- */

struct task_phase {
	const char *kind; /* the task kind that the phase runs; NULL ends the list */
	/* Replaces the kind's own step function. May be NULL. */
	struct error *(*step)(struct op *op, struct task_run *run, bool *ret_more);
	bool needs_index;
};

struct error *task_phases_step(struct op *op, struct task_run *run, bool *ret_more);
void task_phases_end(struct task_run *run);

/* ---- scrub.c ---- */

/* The scrub phases that verify each message. A scrub that is divided among a cluster's nodes runs
 * them only on a sample of the accounts. */
enum scrub_sample { SAMPLE_ROWS, SAMPLE_INDEX, SAMPLE_COUNT };

/* An account's hash places it on a circle of this many points. A sample consists of the accounts on
 * one arc of that circle. */
#define SCRUB_CIRCLE (UINT64_C(1) << 32)

/* The accounts of one part of a divided scrub. */
struct scrub_share {
	uint8_t number, count; /* this part's number, from 0, and the number of parts */
	/* The number of messages in these accounts, which the first phase counts. Each account adds
	 * a few for its fixed cost. */
	uint64_t messages;
	uint32_t starts[SAMPLE_COUNT];
	uint64_t arcs[SAMPLE_COUNT]; /* for each sample, the shortest arc that a part has covered */
};

extern const struct task_phase task_scrub_phases[], task_scrub_part_phases[];

/* Returns false if the settings turn every phase of the scrub off. */
bool task_scrub_is_enabled(const struct search *search);

/* ---- scrub_parts.c ---- */

#define SCRUB_PART_KIND "scrub-part"

struct error *task_scrub_step(struct op *op, struct task_run *run, bool *ret_more);
struct error *task_scrub_part_step(struct op *op, struct task_run *run, bool *ret_more);
void task_scrub_part_end(struct task_run *run);

static inline bool task_is_full_scrub(const struct task *task)
{
	return slice_equal(task->kind, SLICE("scrub")) && !task->subject.len;
}

static inline bool task_is_scrub_part(const struct task *task)
{
	return slice_equal(task->kind, SLICE(SCRUB_PART_KIND));
}

/* ---- damage.c ---- */

/* Records the damage that a repair has found or ruled out. `parts` has the enum repair_part bits
 * that the repair covered, and `err` is its result. */
MUST_CHECK struct error *task_record_damage(struct op *op, struct task_run *run,
	struct account_id account, unsigned parts, const struct account_repair_report *report,
	const struct error *err);

/* Verifies an account again if it is known to be damaged. */
MUST_CHECK struct error *task_recheck_damage(
	struct op *op, struct task_run *run, struct account_id account);

/* Returns a health finding if a read has found damaged mail that no task has resolved, or NULL. */
const char *task_find_damage(const struct task_entry *tasks, size_t count);

/* ---- schedule.c ---- */

#define TASK_PERIODIC_KINDS 6

struct task_intervals {
	uint64_t tidy_ms, scrub_ms, retention_ms, erase_ms, erase_purged_ms;
};
extern struct task_intervals task_intervals;

/* The state of the periodic submissions. Zero-initialise it. */
struct task_schedule {
	uint64_t check_ns[TASK_PERIODIC_KINDS];
	/* Each kind's interval at the last check, or 0 if the kind is turned off. */
	_Atomic uint64_t interval_ms[TASK_PERIODIC_KINDS];
};

/* Do nodes submit this task by themselves, at an interval? */
bool task_is_periodic(const struct task *task);

/* Submits the periodic tasks that are due. Call it often, from one thread. */
void task_schedule_keep(
	struct task_schedule *schedule, struct engine *engine, const struct search *search);

/* Reports the health findings about tasks. Any thread may call this. */
void task_schedule_find_faults(struct op *op, const struct task_schedule *schedule,
	struct engine *engine, struct health_report *report);

/* ---- index_kinds.c ---- */

extern const char *const task_index_counts[];
extern const char *const task_fill_counts[];
struct error *task_index_step(struct op *op, struct task_run *run, bool *ret_more);
struct error *task_verify_account(
	struct op *op, struct task_run *run, const struct task_account *account, bool is_scrub);
struct error *task_index_cancelled(struct op *op, struct task_run *run);
extern const char *const task_usage_counts[];
struct error *task_usage_step(struct op *op, struct task_run *run, bool *ret_more);
struct error *task_fill_step(struct op *op, struct task_run *run, bool *ret_more);

/* ---- import_kind.c ---- */

enum {
	IMPORT_TAKES = 0,
	IMPORT_COMPARES = 1 << 0,
	IMPORT_GOES_OUT = 1 << 1,
	IMPORT_SYNCS = 1 << 2
};

extern const char *const task_import_counts[];
extern const char *const task_export_counts[];
extern const char *const task_sync_counts[];
extern const char *const task_compare_counts[];
struct error *task_import_step(struct op *op, struct task_run *run, bool *ret_more);
void task_import_end(struct task_run *run);
