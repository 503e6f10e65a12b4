#pragma once

/* What the files of the queue share. */

#include "base/due_queue.h"
#include "base/hash_map.h"
#include "base/sync.h"
#include "mta/queue/manage.h"
#include "mta/queue/steps.h"
#include "mta/queue/turns.h"
#include "base/fair_share.h"

/* No entry is further ahead than this, so readers know which slots to look at. Mail that must wait
 * longer is rescheduled. */
#define HORIZON_US (4 * 3600 * UINT64_C(1000000))
#define SHARDS_MAX 1024
/* Workers for local recipients, in addition to outbound.concurrency. */
#define LOCAL_CONCURRENCY 16
/* Ends the owner's name in the shards of a node with a local-only carrier. */
#define LOCAL_ONLY_SUFFIX " (local mail only)"

/* A position in one shard's index. */
struct position {
	uint64_t due_us;
	struct uuid mail;
	uint32_t group;
};

struct entry {
	struct position at;
	struct queue_entry row; /* zero if it is damaged */
};

/* A command that is being carried out. */
struct wake {
	struct wake *next;
	struct position from;
	uint64_t begun_us; /* shard time */
	uint64_t stepped_ns;
	bool has_begun;
	bool is_for_local; /* it skips groups for other servers */
	struct buf encoded;
};

/* One acquisition of one shard. The queue's lock guards all of it. */
struct lease {
	struct lease *next;
	uint32_t shard;
	uint64_t epoch;
	bool is_lost;
	bool is_drained;         /* adopted, and nothing is left in it */
	uint64_t valid_until_ns; /* boot time */
	uint64_t renewed_ns;
	uint64_t clock_us, clock_ns; /* shard time at one moment of boot time */
	struct position cursor;      /* earlier entries were loaded */
	uint64_t scanned_to_us;      /* a scan may have missed entries that are due by this time */
	uint32_t low, stored_low, dropped;
	uint32_t checked_slot;    /* when it was last checked for being drained */
	uint64_t empty_before_us; /* how far an unfinished check has come */
	struct hash_map jobs;     /* by mail and group */
	struct wake *wakes;
	struct buf taken_commands; /* they stay in the shard's row until they have run */

	/* cut.c */
	uint64_t flushed_view;   /* the `view` for which its local groups were flushed */
	struct hash_map exposed; /* struct exposure, by mail and group */
	uint64_t waiting_count, exposed_count; /* recipients */
};

enum job_place { JOB_WAITING, JOB_ACTIVE, JOB_PAUSED };

/* A group that is due. While it exists, its shard's `low` stays at or below `slot`. */
struct queue_job {
	struct waiter waiter; /* first, for casts */
	struct lease *lease;
	struct destination *destination;
	/* Where it waits or runs: its destination, its host, a backlog or the overflow. */
	struct destination *wait_queue;
	/* Its MX host, once it has asked for it. In the host's wait queue it keeps its place among
	 * the active jobs of its destination, but occupies no worker. */
	struct destination *host;
	bool is_at_host; /* it is among the host's active jobs */
	struct uuid mail;
	uint32_t group;
	uint32_t slot;
	uint64_t since_ns;
	enum job_place place;
	bool is_fresh;
	bool is_forced;    /* attempt it even if it is not due */
	bool runs_again;   /* a command arrived while it was active */
	bool is_discarded; /* its mail was never acknowledged */
	struct uuid discarded_content;
	uint32_t discarded_groups;
};

/* What another node's shard looked like, and since when. */
struct sighting {
	uint64_t renewals;
	uint64_t since_ns;
};

/* The progress of queue_inherit, which alone uses it. */
struct inheritance {
	uint64_t orders;      /* the digest of the orders for which the pass is made */
	uint64_t next_ns;     /* when the next pass begins */
	struct buf after;     /* the last partition of the index that this pass has finished */
	size_t left;          /* groups that this pass has postponed */
	size_t reported_left; /* of the last whole pass; the queue's lock guards it */
};

/* The workers for other servers, or those for local mail. */
struct worker_pool {
	struct fair_share active;
	/* By tenant: a wait queue of the jobs that could run, if their tenant did not have its
	 * share. */
	struct hash_map backlogs;
};

struct queue {
	struct mail_store *store;
	struct engine *engine;
	struct queue_carrier carrier;
	struct uuid run; /* names this process as an owner */
	char *node_name;

	struct mutex order_lock; /* held from reading control rows to writing them */
	struct mutex lock;
	struct condition has_work, has_changed;
	bool is_stopping;
	struct lease *leases;
	struct lease *own;            /* new mail goes here; NULL: none */
	struct hash_map destinations; /* and MX hosts */
	struct destination *overflow;
	struct due_queue ready, throttled; /* destinations */
	struct worker_pool remote, local;
	size_t job_count;
	uint64_t turns;
	uint64_t swept_ns;
	struct hash_map overdue; /* by mail and group */
	struct hash_map set_aside;
	struct hash_map delayed; /* like `overdue`, but by the fault of a remote domain */

	uint64_t sites_state; /* which data centres answer, and their orders */
	uint64_t view;        /* counts the changes of `sites_state`; 0 with one data centre */

	struct inheritance inheritance;
	struct sighting sightings[SHARDS_MAX]; /* queue_keep_leases only */
	uint64_t surveyed_ns;                  /* likewise: when it last read every shard */
};

static inline uint32_t slot_of(uint64_t shard_us)
{
	return (uint32_t)(shard_us / QUEUE_SLOT_US);
}

struct group_key {
	char bytes[sizeof(struct uuid) + sizeof(uint32_t)];
};

static inline struct slice group_key(struct group_key *key, struct uuid mail, uint32_t group)
{
	memcpy(key->bytes, mail.bytes, sizeof(mail.bytes));
	memcpy(key->bytes + sizeof(mail.bytes), &group, sizeof(group));
	return slice_of(key->bytes, sizeof(key->bytes));
}

/* ---- leases.c ---- */

/* Shard time runs with the owner's elapsed time, so a step of the wall clock cannot strand mail. */
uint64_t lease_now_us(const struct lease *lease);
/* The caller holds queue->lock. */
bool lease_holds(const struct queue *queue, const struct lease *lease);
void lease_free(struct lease *lease);

struct shard_row {
	struct queue_shard state;
	struct slice encoded;
};

/* Every shard of this data centre, by number. */
MUST_CHECK struct error *shards_read(
	struct op *op, struct engine *engine, struct shard_row **ret_rows, uint32_t *ret_count);

/* The shard's time by this node's wall clock. */
uint64_t shard_clock_us(const struct queue_shard *state);
/* An upper bound for the due time of the shard's entries. */
uint64_t shard_end_us(const struct queue_shard *state);

MUST_CHECK struct error *shard_send_command(
	struct op *op, struct engine *engine, uint32_t shard, struct slice command);

/* Is the shard from a node with a local-only carrier? Then it has no mail for other servers. */
bool shard_is_local_only(const struct queue_shard *state);

/* Queues a command for the scanner. The caller holds queue->lock. */
struct wake *lease_add_wake(struct lease *lease, struct slice command);

/* ---- cut.c ---- */

bool recipient_waits_for_home(const struct queue_recipient *recipient);
bool item_waits_for_home(const struct queue_item *item);

/* Counts the group's pending recipients for queue_count_unreplicated(). `is_unreplicated` means
 * that the group has just been written to this data centre only. The caller holds queue->lock. */
void cut_track(struct lease *lease, const struct queue_item *item, bool is_unreplicated);

/* For the scanner. Flushes local groups when a data centre comes or goes, and sets the metrics. */
void cut_watch(struct op *op, struct queue *queue);

/* ---- slots.c ---- */

/* What the scheduler needs to know of a group. */
struct queue_entry entry_of(const struct queue_item *item);

void entry_put(struct mutations *out, struct engine *engine, const struct queue_item *item,
	uint64_t started_in, uint64_t written_us);

/* Reads entries from *from on that are due by `to_us`, from one slot only, and moves *from past
 * them. It is finished when from->due_us > to_us. */
MUST_CHECK struct error *entries_read(struct op *op, struct engine *engine, uint32_t shard,
	struct position *from, uint64_t to_us, struct entry **ret_entries, size_t *ret_count);

/* The same for a shard of any data centre. */
MUST_CHECK struct error *entries_read_in(struct op *op, struct engine *engine,
	struct slice datacenter, uint32_t shard, struct position *from, uint64_t to_us,
	struct entry **ret_entries, size_t *ret_count);

void entry_put_delete(struct mutations *out, struct slice partition, struct position at);

MUST_CHECK struct error *slot_drop(
	struct op *op, struct engine *engine, uint32_t shard, uint32_t slot);

/* ---- items.c ---- */

enum item_presence { ITEM_PRESENT, ITEM_WITHOUT_GROUP, ITEM_ABSENT };

MUST_CHECK struct error *item_read(struct op *op, struct engine *engine, struct uuid id,
	uint32_t number, bool with_content, struct queue_item *ret_item,
	enum item_presence *ret_presence);
/* How many groups its mail has, as far as this one shows. */
uint32_t item_count_groups(const struct queue_item *item, enum item_presence presence);
MUST_CHECK struct error *item_content(struct op *op, struct queue *queue,
	const struct queue_item *item, struct slice *ret_content);

/* Raises the version so that the writes of this owner beat the late writes of every earlier one. */
void item_fence(struct queue_item *item, uint64_t epoch);

/* Each call uses the next version. */
void item_put_group(struct mutations *out, struct queue_item *item);

/* Marks the group as finished, with a version that no write of its shard's owner reaches. */
void item_put_group_taken(struct mutations *out, struct queue_item *item);

void item_put_group_delete(struct mutations *out, const struct queue_item *item);

bool item_has_pending(const struct queue_item *item);
bool item_owes_report(const struct queue_item *item);
bool item_owes(const struct queue_item *item, unsigned debts); /* any of them */
/* No recipient is pending, and everybody has been told. */
bool item_is_finished(const struct queue_item *item);
/* For a recipient whose state is new. */
void recipient_add_debts(const struct queue *queue, struct queue_recipient *recipient);
/* Does the group need more than this queue's local-only carrier can do? */
bool item_needs_sending(const struct queue *queue, const struct queue_item *item);

/* Deletes the rows of a mail with so many groups; no later write can bring them back. */
void mail_put_deletes(
	struct mutations *out, struct engine *engine, struct uuid id, uint32_t group_count);

struct slice recipients_encode(
	struct arena *arena, const struct queue_recipient *recipients, size_t count);
MUST_CHECK struct error *recipients_decode(struct op *op, struct slice encoded,
	struct queue_recipient **ret_recipients, size_t *ret_count);

/* ---- history.c ---- */

void history_put_link(struct mutations *out, struct uuid name, struct uuid mail);

/* `changed`: the recipients that the event is about. Call it before item_put_group. */
void history_put_event(struct mutations *out, const struct queue *queue, struct queue_item *item,
	const struct queue_recipient *changed, size_t count, struct slice tls);

/* ---- filter.c ---- */

/* What an administrator has ordered for this recipient of the group. */
enum queue_order recipient_order(
	const struct queue_item *item, const struct queue_recipient *recipient);

static inline bool order_is_final(enum queue_order order)
{
	return order == ORDER_DELETE || order == ORDER_BOUNCE;
}

bool filter_matches(const struct queue_filter *filter, const struct queue_item *item);

/* A command asks a shard's owner to look at the matching groups now. */
struct command_request {
	struct queue_filter filter;
	uint8_t is_flush; /* else only groups with a new control row */
};

struct slice command_encode(struct arena *arena, const struct command_request *command);
MUST_CHECK struct error *command_decode(
	struct op *op, struct slice encoded, struct command_request *ret_command);

/* ---- schedule.c; the caller holds queue->lock, except for route, init and done ---- */

struct queue_route schedule_route(struct op *op, struct queue *queue, struct slice sender,
	struct slice recipient, struct slice name);

void schedule_init(struct queue *queue);
void schedule_done(struct queue *queue);

/* The new job is active: its creator passes it to schedule_admit. */
struct queue_job *job_new(struct queue *queue, struct lease *lease, struct position at,
	const struct queue_route *route, const struct queue_entry *entry);
void schedule_admit(struct queue *queue, struct queue_job *job);
void job_free(struct queue *queue, struct queue_job *job);

/* Why the job must be deferred without an attempt, in the arena; NULL if it may be attempted. */
const char *schedule_excuse(struct arena *arena, const struct queue *queue,
	const struct queue_job *job, bool *ret_is_down);

/* Tells the destination how an attempt went. `failure` is empty if a server answered. */
void schedule_learn(struct queue_job *job, struct slice failure, bool is_throttled);

/* Records that the destination has refused our address with this reply; empty: it has taken mail.
 */
void schedule_note_block(struct queue_job *job, struct slice reply);
/* A finding about the routes that a receiver blocks; NULL: there are none. */
const char *schedule_find_blocks(struct arena *arena, const struct queue *queue);

/* Takes one of the MX host's connections for the active job. False: there is none. */
bool schedule_enter_host(struct queue *queue, struct queue_job *job, struct slice name);
/* After that has failed: the job runs again when the host has room. */
void schedule_await_host(struct queue *queue, struct queue_job *job);

/* The job has run. `next_due_us` is the time of its next entry; 0: it has none. */
void schedule_finish(struct queue *queue, struct queue_job *job, uint64_t next_due_us);
/* The job has failed, and runs again in a moment. */
void schedule_pause(struct queue *queue, struct queue_job *job);

/* Resumes paused jobs, moves long waiters aside, forgets idle destinations, and sets each `low`. */
void schedule_sweep(struct queue *queue);
bool schedule_is_full(const struct queue *queue);
void schedule_forget_failures(struct queue *queue);

/* ---- outcome.c ---- */

/* Adds the results to the mail log. `content` is empty if it was not read. */
void outcome_log(struct op *op, struct queue *queue, const struct queue_item *item,
	const struct queue_recipient *changed, size_t count, struct slice content);
/* Counts and logs what an attempt has recorded. */
void outcome_announce(struct op *op, const struct queue_item *item,
	const struct queue_recipient *changed, size_t count, struct slice tls);
/* Like item_content(), but it may stop after the header. */
MUST_CHECK struct error *item_read_start(
	struct op *op, struct queue *queue, const struct queue_item *item, struct slice *ret_start);
void outcome_count_stall(struct op *op, const struct queue_item *item);

/* Keeps the list of overdue groups that health reports. */
void outcome_track_age(
	struct queue *queue, uint32_t shard, const struct queue_item *item, bool is_deferred);

/* Forgets the overdue groups of a shard that this node has given up; its next owner lists them
 * again. The caller holds queue->lock. */
void outcome_forget_ages(struct queue *queue, uint32_t shard);

/* The time since the mail could first be sent. */
uint64_t item_age_ms(const struct queue_item *item);

/* The reason that the recipients of a suspect show: base/suspects.h. */
#define SET_ASIDE_REPLY "Set aside, because the server crashed while sending it"
