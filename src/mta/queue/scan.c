/* Turns due entries and administrators' commands into jobs, and drops finished slots. */

#include <stdlib.h>

#include "base/clock.h"
#include "base/world.h"
#include "storage/engine/reserve.h"
#include "mta/queue/internal.h"

#define SWEEP_INTERVAL_NS NS_PER_S
/* While this many jobs exist, a command proceeds slowly, so that its jobs do not go to the
 * overflow. */
#define COMMAND_JOBS_MAX 9000
#define COMMAND_PAUSE_NS NS_PER_S
/* Limits the slots of one step, so that a slow store cannot use up the step's time before any
 * progress is saved. */
#define SLOTS_PER_STEP BATCH_LIMIT(16)

enum offer { OFFER_DUE, OFFER_CHANGED, OFFER_FLUSHED };

static void offer(struct op *op, struct queue *queue, struct lease *lease,
	const struct entry *entry, enum offer why)
{
	struct group_key key;
	struct queue_route route = schedule_route(
		op, queue, entry->row.sender, entry->row.recipient, entry->row.route);
	AUTO_LOCK(&queue->lock);
	struct queue_job *job =
		hash_map_find(&lease->jobs, group_key(&key, entry->at.mail, entry->at.group));
	if (job) {
		job->runs_again |= why != OFFER_DUE && job->place == JOB_ACTIVE;
		job->is_forced |= why == OFFER_FLUSHED;
		return;
	}
	/* The job may write an entry into a slot that check_drained has passed. */
	lease->empty_before_us = 0;
	job = job_new(queue, lease, entry->at, &route, &entry->row);
	job->is_forced = why == OFFER_FLUSHED;
	schedule_admit(queue, job);
}

static struct error *load_due(
	struct op *op, struct queue *queue, struct lease *lease, bool *inout_has_more)
{
	struct entry *entries;
	size_t count;
	mutex_lock(&queue->lock);
	struct position from = lease->cursor;
	uint64_t to_us = lease_now_us(lease);
	bool may_load = !schedule_is_full(queue) && from.due_us <= to_us;
	if (may_load)
		lease->scanned_to_us = to_us;
	mutex_unlock(&queue->lock);
	if (!may_load)
		return NULL;
	TRY(entries_read(op, queue->engine, lease->shard, &from, to_us, &entries, &count));
	for (size_t i = 0; i < count; i++)
		if (entries[i].row.started_in != lease->epoch)
			offer(op, queue, lease, &entries[i], OFFER_DUE);
	AUTO_LOCK(&queue->lock);
	lease->cursor = from;
	*inout_has_more |= from.due_us <= to_us;
	return NULL;
}

/* ---- Commands ---- */

static struct error *wake_group(struct op *op, struct queue *queue, struct lease *lease,
	const struct command_request *command, struct position at)
{
	struct queue_item item;
	enum item_presence presence;
	TRY(item_read(op, queue->engine, at.mail, at.group, false, &item, &presence));
	/* The group's row is lost, and an administrator has ordered its deletion. The job removes
	 * the mail and its finding. */
	if (presence == ITEM_WITHOUT_GROUP && item.control.order == ORDER_DELETE)
		offer(op, queue, lease, &(struct entry){.at = {UINT64_MAX, at.mail, at.group}},
			OFFER_CHANGED);
	if (presence != ITEM_PRESENT || !filter_matches(&command->filter, &item))
		return NULL;
	/* An entry from before a flush is not the group's current one. */
	if (at.due_us && !item.is_damaged && at.due_us != item.group.due_us)
		return NULL;
	if (!command->is_flush && item.control_version == item.group.control_version)
		return NULL;
	/* A job that needs no connection does not wait at the destination. */
	bool is_remote = !item.is_damaged && !queue_item_is_local(&item) &&
			 (item.control.order == ORDER_NONE || item.control.exceptions.len);
	struct entry entry = {.at = {UINT64_MAX, at.mail, at.group}, .row = entry_of(&item)};
	if (!is_remote)
		entry.row.recipient = SLICE_NONE;
	offer(op, queue, lease, &entry, command->is_flush ? OFFER_FLUSHED : OFFER_CHANGED);
	return NULL;
}

static struct error *wake_mail(struct op *op, struct queue *queue, struct lease *lease,
	const struct command_request *command)
{
	const struct uuid id = command->filter.id;
	for (uint32_t number = 0, count = 1; number < count; number++) {
		struct queue_item item;
		enum item_presence presence;
		TRY(item_read(op, queue->engine, id, number, false, &item, &presence));
		count = item_count_groups(&item, presence);
		if (presence != ITEM_ABSENT &&
			(item.is_damaged || item.envelope.shard == lease->shard))
			TRY(wake_group(
				op, queue, lease, command, (struct position){0, id, number}));
	}
	return NULL;
}

/* Applies the command to one page of the index. */
static struct error *wake_some(struct op *op, struct queue *queue, struct lease *lease,
	struct wake *wake, bool *ret_is_done)
{
	struct command_request command;
	struct entry *entries;
	size_t count;
	*ret_is_done = true;
	TRY(command_decode(op, buf_as_slice(&wake->encoded), &command));
	*ret_is_done = false;
	if (command.is_flush && !wake->has_begun && !wake->is_for_local) {
		AUTO_LOCK(&queue->lock);
		schedule_forget_failures(queue);
	}
	wake->has_begun = true;
	uint64_t end_us = lease_now_us(lease) + HORIZON_US + QUEUE_SLOT_US;
	if (!uuid_is_nil(command.filter.id)) {
		TRY(wake_mail(op, queue, lease, &command));
		*ret_is_done = true;
		return NULL;
	}
	struct position from = wake->from;
	count = 0;
	for (unsigned slots = 0; !count && from.due_us <= end_us && slots < SLOTS_PER_STEP; slots++)
		TRY(entries_read(op, queue->engine, lease->shard, &from, end_us, &entries, &count));
	for (size_t i = 0; i < count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		if (wake->is_for_local && entries[i].row.recipient.len)
			continue;
		/* A group that was rescheduled after the command arrived has had its attempt. */
		if (!command.is_flush ||
			entries[i].row.written_us < wake->begun_us + wake->is_for_local)
			TRY(op_release(
				op, mark, wake_group(op, queue, lease, &command, entries[i].at)));
	}
	wake->from = from;
	*ret_is_done = from.due_us > end_us;
	return NULL;
}

static struct error *run_commands(
	struct op *op, struct queue *queue, struct lease *lease, bool *inout_has_more)
{
	bool is_done;
	mutex_lock(&queue->lock);
	struct wake *wake = lease->wakes;
	bool has_room = queue->job_count < COMMAND_JOBS_MAX ||
			(wake && clock_monotonic_ns() > wake->stepped_ns + COMMAND_PAUSE_NS);
	mutex_unlock(&queue->lock);
	if (!wake || !has_room)
		return NULL;
	wake->stepped_ns = clock_monotonic_ns();
	struct error *err = wake_some(op, queue, lease, wake, &is_done);
	*inout_has_more |= !err;
	if (is_done) {
		AUTO_LOCK(&queue->lock);
		lease->wakes = wake->next;
		buf_done(&wake->encoded);
		free(wake);
	}
	return err;
}

/* ---- Housekeeping ---- */

/* Only slots below the stored `low` are dropped, because a successor starts from there. */
static struct error *drop_slot(
	struct op *op, struct queue *queue, struct lease *lease, bool *inout_has_more)
{
	USE_DISK_RESERVE(op);
	mutex_lock(&queue->lock);
	uint32_t slot = lease->dropped;
	bool is_finished = slot < lease->stored_low;
	mutex_unlock(&queue->lock);
	if (!is_finished)
		return NULL;
	TRY(slot_drop(op, queue->engine, lease->shard, slot));
	AUTO_LOCK(&queue->lock);
	lease->dropped = slot + 1;
	*inout_has_more = true;
	return NULL;
}

/* Checks whether an adopted shard is empty. Nothing adds entries to an adopted shard that has no
 * jobs, and only this thread makes its jobs. If the shard becomes the node's own meanwhile, it
 * stays so and is never released as drained. */
static struct error *check_drained(
	struct op *op, struct queue *queue, struct lease *lease, unsigned *inout_reads_left)
{
	mutex_lock(&queue->lock);
	uint64_t now_us = lease_now_us(lease);
	struct position from = lease->cursor;
	if (lease->empty_before_us > from.due_us)
		from = (struct position){.due_us = lease->empty_before_us};
	bool is_quiet = lease_holds(queue, lease) && queue->own && queue->own != lease &&
			!lease->jobs.count && !lease->wakes &&
			slot_of(lease->cursor.due_us) == slot_of(now_us) &&
			lease->checked_slot != slot_of(now_us);
	mutex_unlock(&queue->lock);
	if (!is_quiet)
		return NULL;
	size_t count = 0;
	uint64_t end_us = now_us + HORIZON_US + 10 * QUEUE_SLOT_US;
	for (; !count && from.due_us <= end_us && *inout_reads_left; --*inout_reads_left) {
		struct entry *entries;
		TRY(entries_read(op, queue->engine, lease->shard, &from, end_us, &entries, &count));
	}
	AUTO_LOCK(&queue->lock);
	if (!count && from.due_us <= end_us) {
		lease->empty_before_us = from.due_us;
		return NULL;
	}
	lease->empty_before_us = 0;
	lease->checked_slot = slot_of(now_us);
	lease->is_drained = !count;
	return NULL;
}

/* Returns the first lease. Other threads only ever add leases before it. */
static struct lease *sweep(struct queue *queue)
{
	AUTO_LOCK(&queue->lock);
	if (clock_monotonic_ns() - queue->swept_ns >= SWEEP_INTERVAL_NS) {
		queue->swept_ns = clock_monotonic_ns();
		schedule_sweep(queue);
	}
	for (struct lease **link = &queue->leases; *link;) {
		struct lease *lease = *link;
		if (lease->is_lost && !lease->jobs.count) {
			*link = lease->next;
			lease_free(lease);
		} else {
			link = &lease->next;
		}
	}
	return queue->leases;
}

static struct error *scan_lease(
	struct op *op, struct queue *queue, struct lease *lease, bool *inout_has_more)
{
	mutex_lock(&queue->lock);
	bool holds = lease_holds(queue, lease);
	mutex_unlock(&queue->lock);
	if (!holds)
		return NULL;
	TRY(load_due(op, queue, lease, inout_has_more));
	TRY(run_commands(op, queue, lease, inout_has_more));
	return drop_slot(op, queue, lease, inout_has_more);
}

struct error *queue_scan(struct op *op, struct queue *queue, bool *ret_has_more)
{
	struct error *first = NULL;
	*ret_has_more = false;
	cut_watch(op, queue);
	struct lease *leases = sweep(queue);
	for (struct lease *lease = leases; lease; lease = lease->next) {
		struct error *err = scan_lease(op, queue, lease, ret_has_more);
		first = first ? first : err;
	}
	/* This check comes last, so that it delays no mail that is due. */
	unsigned reads_left = SLOTS_PER_STEP;
	for (struct lease *lease = leases; lease && reads_left; lease = lease->next) {
		struct error *err = check_drained(op, queue, lease, &reads_left);
		first = first ? first : err;
	}
	*ret_has_more |= !reads_left && !first;
	return first;
}
