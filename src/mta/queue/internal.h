#pragma once

/* What the files of the queue share. */

#include "base/due_queue.h"
#include "base/hash_map.h"
#include "base/sync.h"
#include "mta/queue/manage.h"
#include "mta/queue/steps.h"
#include "mta/queue/turns.h"
#include "base/fair_share.h"

/* No index entry is due further in the future than this, so readers know which slots to look at.
 * Mail that must wait longer is rescheduled. */
#define HORIZON_US (4 * 3600 * UINT64_C(1000000))
#define SHARDS_MAX 1024
/* Workers for local recipients, in addition to outbound.concurrency. */
#define LOCAL_CONCURRENCY 16
/* A node with a local-only carrier appends this to the owner's name in its shards. */
#define LOCAL_ONLY_SUFFIX " (local mail only)"

/* A position in one shard's index. */
struct position {
	uint64_t due_us;
	struct uuid mail;
	uint32_t group;
};

struct entry {
	struct position at;
	struct queue_entry row; /* zero if the row is damaged */
};

/* A command that is being carried out. */
struct wake {
	struct wake *next;
	struct position from;
	uint64_t begun_us; /* when the command arrived, in shard time */
	uint64_t stepped_ns;
	bool has_begun;
	bool is_for_local; /* the command skips groups for other servers */
	struct buf encoded;
};

/* One acquisition of one shard. The queue's lock guards all of it. */
struct lease {
	struct lease *next;
	uint32_t shard;
	uint64_t epoch;
	bool is_lost;
	bool is_drained;         /* the shard was adopted, and is now empty */
	uint64_t valid_until_ns; /* the end of the lease, on the boot-time clock */
	uint64_t renewed_ns;
	uint64_t clock_us, clock_ns; /* shard time was clock_us when boot time was clock_ns */
	struct position cursor;      /* the scanner has loaded all entries before this */
	/* The due time up to which the scanner has begun to read. The scanner may miss a new entry
	 * that is due by this time. */
	uint64_t scanned_to_us;
	uint32_t low, stored_low, dropped;
	uint32_t checked_slot; /* the slot in which check_drained() last finished */
	/* An unfinished check_drained() has found no entry before this time. */
	uint64_t empty_before_us;
	struct hash_map jobs; /* by mail and group */
	struct wake *wakes;
	/* The commands being run; they stay in the shard's row until then. */
	struct buf taken_commands;

	/* The following members belong to cut.c. */
	uint64_t flushed_view;   /* the `view` at the last flush of the local groups */
	struct hash_map exposed; /* struct exposure, by mail and group */
	uint64_t waiting_count, exposed_count; /* numbers of recipients */
};

enum job_place { JOB_WAITING, JOB_ACTIVE, JOB_PAUSED };

/* A group that is due. While it exists, its shard's `low` stays at or below `slot`. */
struct queue_job {
	struct waiter waiter; /* must be first, for casts */
	struct lease *lease;
	struct destination *destination;
	/* Where the job waits or runs: its destination, its host, a backlog or the overflow. */
	struct destination *wait_queue;
	/* The job's MX host, once the job has asked for one. While the job is in the host's wait
	 * queue, it still counts among the active jobs of its destination, but occupies no
	 * worker. */
	struct destination *host;
	bool is_at_host; /* the job is among the host's active jobs */
	struct uuid mail;
	uint32_t group;
	uint32_t slot;
	uint64_t since_ns;
	enum job_place place;
	bool is_fresh;
	bool is_forced;    /* attempt the group even if it is not due */
	bool runs_again;   /* a command arrived while the job was active */
	bool is_discarded; /* queue_add() has failed, so the job only deletes the mail */
	struct uuid discarded_content;
	uint32_t discarded_groups;
};

/* The renewal count of another node's shard, and when this node first saw that count. */
struct sighting {
	uint64_t renewals;
	uint64_t since_ns;
};

/* The progress of taking over a lost data centre's queue. Only queue_inherit() uses it. */
struct inheritance {
	uint64_t orders;      /* a digest of the data centre orders that this pass acts on */
	uint64_t next_ns;     /* when the next pass begins */
	struct buf after;     /* the last partition of the index that this pass has finished */
	size_t left;          /* groups that this pass has postponed */
	size_t reported_left; /* `left` of the last whole pass; the queue's lock guards it */
};

/* The workers for other servers, or those for local mail. */
struct worker_pool {
	struct fair_share active;
	/* Maps a tenant to a wait queue of the jobs that could run if the tenant had not used up
	 * its share. */
	struct hash_map backlogs;
};

struct queue {
	struct mail_store *store;
	struct engine *engine;
	struct queue_carrier carrier;
	struct uuid run; /* identifies this process as the owner of a shard */
	char *node_name;

	struct mutex order_lock; /* held from reading control rows to writing them */
	struct mutex lock;
	struct condition has_work, has_changed;
	bool is_stopping;
	struct lease *leases;
	struct lease *own;            /* the lease whose shard takes new mail; NULL: none */
	struct hash_map destinations; /* struct destination by name, including the MX hosts */
	struct destination *overflow;
	struct due_queue ready, throttled; /* of destinations */
	struct worker_pool remote, local;
	size_t job_count;
	uint64_t turns;
	uint64_t swept_ns;
	struct hash_map overdue; /* the groups that health reports as overdue, by mail and group */
	struct hash_map set_aside;
	struct hash_map delayed; /* like `overdue`, for groups that a remote domain delays */

	uint64_t sites_state; /* which data centres answer, and their orders */
	uint64_t view;        /* counts the changes of `sites_state`; 0 with one data centre */

	struct inheritance inheritance;
	struct sighting sightings[SHARDS_MAX]; /* used only by queue_keep_leases() */
	uint64_t surveyed_ns;                  /* when queue_keep_leases() last read every shard */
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

/* Returns the shard's time, computed from this node's wall clock. */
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

/* The scanner calls this. It flushes local groups when a data centre becomes reachable or
 * unreachable, and sets the metrics. */
void cut_watch(struct op *op, struct queue *queue);

/* ---- slots.c ---- */

/* What the scheduler needs to know of a group. */
struct queue_entry entry_of(const struct queue_item *item);

void entry_put(struct mutations *out, struct engine *engine, const struct queue_item *item,
	uint64_t started_in, uint64_t written_us);

/* Reads entries from *from on that are due by `to_us`, from one slot only, and moves *from past
 * them. The range is exhausted when from->due_us > to_us. */
MUST_CHECK struct error *entries_read(struct op *op, struct engine *engine, uint32_t shard,
	struct position *from, uint64_t to_us, struct entry **ret_entries, size_t *ret_count);

/* Like entries_read(), for a shard of any data centre. */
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
/* Returns the number of groups in the item's mail, as far as this item shows it. */
uint32_t item_count_groups(const struct queue_item *item, enum item_presence presence);
MUST_CHECK struct error *item_content(struct op *op, struct queue *queue,
	const struct queue_item *item, struct slice *ret_content);

/* Raises the version so that the writes of this owner win over the late writes of every earlier
 * owner. */
void item_fence(struct queue_item *item, uint64_t epoch);

/* Adds a write of the group's row to `out`. Each call uses the next version. */
void item_put_group(struct mutations *out, struct queue_item *item);

/* Marks the group as finished, with a version that no write of its shard's owner reaches. */
void item_put_group_taken(struct mutations *out, struct queue_item *item);

void item_put_group_delete(struct mutations *out, const struct queue_item *item);

bool item_has_pending(const struct queue_item *item);
bool item_owes_report(const struct queue_item *item);
/* Does any recipient have one of these debts, a set of enum queue_pending_work? */
bool item_owes(const struct queue_item *item, unsigned debts);
/* An item is finished when no recipient is pending, and no report or debt is outstanding. */
bool item_is_finished(const struct queue_item *item);
/* Adds the debts (enum queue_pending_work) for a recipient whose state has just changed. */
void recipient_add_debts(const struct queue *queue, struct queue_recipient *recipient);
/* Does the group need more than this queue's local-only carrier can do? */
bool item_needs_sending(const struct queue *queue, const struct queue_item *item);

/* Deletes the rows of a mail that has `group_count` groups. No later write can bring them back. */
void mail_put_deletes(
	struct mutations *out, struct engine *engine, struct uuid id, uint32_t group_count);

struct slice recipients_encode(
	struct arena *arena, const struct queue_recipient *recipients, size_t count);
MUST_CHECK struct error *recipients_decode(struct op *op, struct slice encoded,
	struct queue_recipient **ret_recipients, size_t *ret_count);

/* ---- history.c ---- */

void history_put_link(struct mutations *out, struct uuid name, struct uuid mail);

/* `changed` has the recipients that the event is about. Call this before item_put_group(). */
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
	uint8_t is_flush; /* if 0, only groups with a new control row are affected */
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

/* Returns the reason, in the arena, why the job must be deferred without an attempt, or NULL if the
 * job may be attempted. */
const char *schedule_excuse(struct arena *arena, const struct queue *queue,
	const struct queue_job *job, bool *ret_is_down);

/* Records the result of an attempt at the job's destination. `failure` is empty if a server
 * answered. */
void schedule_learn(struct queue_job *job, struct slice failure, bool is_throttled);

/* Records that the destination has refused our address with `reply`. An empty reply means that it
 * has accepted mail. */
void schedule_note_block(struct queue_job *job, struct slice reply);
/* A finding about the routes that a receiver blocks; NULL: there are none. */
const char *schedule_find_blocks(struct arena *arena, const struct queue *queue);

/* Takes one of the MX host's connections for the active job. Returns false if none is free. */
bool schedule_enter_host(struct queue *queue, struct queue_job *job, struct slice name);
/* Makes the job wait after schedule_enter_host() has failed. It runs again when the host has
 * room. */
void schedule_await_host(struct queue *queue, struct queue_job *job);

/* Ends a run of the job. `next_due_us` is the time of the group's next entry, or 0 if it has
 * none. */
void schedule_finish(struct queue *queue, struct queue_job *job, uint64_t next_due_us);
/* Pauses a job that has failed. It runs again shortly. */
void schedule_pause(struct queue *queue, struct queue_job *job);

/* Resumes paused jobs, moves jobs that have waited long to the overflow, forgets idle destinations,
 * and sets each `low`. */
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

/* The reply that recipients show if their mail is suspected of crashing the server
 * (base/suspects.h). */
#define SET_ASIDE_REPLY "Set aside, because the server crashed while sending it"
