/* Shard ownership. A node adds mail to one shard of its own. It adopts the shards of nodes that
 * have been silent for a whole lease, and keeps them until they are empty. A node acquires, renews
 * and releases a shard by compare-and-set on the shard's row, and each acquisition raises the
 * epoch. The row also carries administrators' commands to the owner, and `low`, the slot at which a
 * successor starts to scan. */

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/world.h"
#include "storage/engine/reserve.h"
#include "mta/queue/internal.h"

METRIC_GAUGE(shards_owned, "queue_shards", "Queue shards that this node owns");

#define READ_BATCH 8
#define COMMANDS_MAX_BYTES KIB(64)
#define COMMAND_TRIES 20
#define UNCERTAIN_TRIES 3
/* An owner uses only this part of a lease, so it stops before a successor may start, even if their
 * clocks run at different rates. */
#define LEASE_USED_PERCENT 90

static uint64_t lease_ns(void)
{
	return queue_config.lease_ms * NS_PER_MS;
}

uint64_t lease_now_us(const struct lease *lease)
{
	return lease->clock_us + (clock_boottime_ns() - lease->clock_ns) / 1000;
}

bool lease_holds(const struct queue *queue, const struct lease *lease)
{
	return !lease->is_lost &&
	       (!queue->engine->is_shared || clock_boottime_ns() < lease->valid_until_ns);
}

void lease_free(struct lease *lease)
{
	hash_map_free_values(&lease->jobs, free);
	hash_map_free_values(&lease->exposed, free);
	while (lease->wakes) {
		struct wake *wake = lease->wakes;
		lease->wakes = wake->next;
		buf_done(&wake->encoded);
		free(wake);
	}
	buf_done(&lease->taken_commands);
	free(lease);
}

/* ---- The stored row ---- */

static struct error *decode_shard(struct op *op, struct slice encoded, struct shard_row *ret_row)
{
	ret_row->encoded = encoded;
	struct error *err = row_decode(op, &queue_shard_row, encoded, &ret_row->state);
	return err ? op_wrap(op, err, "read a queue shard") : NULL;
}

struct error *shards_read(
	struct op *op, struct engine *engine, struct shard_row **ret_rows, uint32_t *ret_count)
{
	struct buf rows = buf_in(&op->arena);
	uint32_t count = 0;
	for (uint32_t first = 0; first == count && first < SHARDS_MAX;
		first += BATCH_LIMIT(READ_BATCH)) {
		struct engine_read reads[READ_BATCH];
		size_t batch = engine->is_shared ? BATCH_LIMIT(READ_BATCH) : 1;
		for (uint32_t i = 0; i < batch; i++)
			reads[i] = (struct engine_read){.table = &queue_shard_table,
				.partition =
					key_queue_shard(&op->arena, first + i, engine->datacenter)};
		TRY(engine_get_many(engine, op, reads, batch, READ_NORMAL));
		for (size_t i = 0; i < batch && reads[i].found; i++, count++) {
			struct shard_row row;
			TRY(decode_shard(op, reads[i].row.value, &row));
			buf_append(&rows, slice_of(&row, sizeof(row)));
		}
	}
	*ret_rows = (struct shard_row *)(void *)rows.ptr;
	*ret_count = count;
	return NULL;
}

/* Advances the stored shard time by the time since the row was last written. The gap is capped at
 * the horizon, because by then every entry is due. */
uint64_t shard_clock_us(const struct queue_shard *state)
{
	uint64_t now_us = clock_realtime_us();
	uint64_t gap_us = now_us > state->wall_us ? now_us - state->wall_us : 0;
	return state->clock_us + MIN_OF(gap_us, HORIZON_US + QUEUE_SLOT_US);
}

uint64_t shard_end_us(const struct queue_shard *state)
{
	return shard_clock_us(state) + HORIZON_US + 10 * QUEUE_SLOT_US;
}

bool shard_is_local_only(const struct queue_shard *state)
{
	struct slice name = state->owner_name, suffix = SLICE(LOCAL_ONLY_SUFFIX);
	return name.len >= suffix.len &&
	       slice_equal(slice_from(name, name.len - suffix.len), suffix);
}

/* After ERR_CONFLICT, *row is the row that is there now. */
static struct error *replace_shard(struct op *op, struct engine *engine, uint32_t shard,
	struct shard_row *row, struct queue_shard next)
{
	USE_DISK_RESERVE(op);
	struct slice current = SLICE_NONE;
	next.revision = row->state.revision + 1;
	const struct mutation mutation = {.table = &queue_shard_table,
		.partition = key_queue_shard(&op->arena, shard, engine->datacenter),
		.value = row_encode_in(&op->arena, &queue_shard_row, &next)};
	const struct cas cas = {.table = &queue_shard_table,
		.partition = mutation.partition,
		.expected = row->encoded,
		.mutations = &mutation,
		.mutation_count = 1};
	struct error *err = engine_cas(engine, op, &cas, &current);
	if (err && err->kind == ERR_CONFLICT && current.ptr)
		TRY(decode_shard(op, current, row));
	return err;
}

static struct error *read_shard(
	struct op *op, struct engine *engine, uint32_t shard, struct shard_row *ret_row)
{
	struct engine_row stored;
	bool found;
	TRY(engine_get(engine, op, &queue_shard_table,
		key_queue_shard(&op->arena, shard, engine->datacenter), SLICE_NONE, READ_NORMAL,
		&found, &stored));
	if (!found)
		return op_fail(op, ERR_CORRUPT, "queue shard %u does not exist", shard);
	return decode_shard(op, stored.value, ret_row);
}

static struct error *append_command(
	struct op *op, struct engine *engine, uint32_t shard, struct slice command)
{
	struct shard_row row;
	TRY(read_shard(op, engine, shard, &row));
	for (int i = 0; i < COMMAND_TRIES && row.state.commands.len < COMMANDS_MAX_BYTES; i++) {
		struct queue_shard next = row.state;
		struct buf commands = buf_in(&op->arena);
		buf_append(&commands, next.commands);
		buf_slice(&commands, command);
		next.commands = buf_as_slice(&commands);
		struct error *err = replace_shard(op, engine, shard, &row, next);
		if (!err || err->kind != ERR_CONFLICT)
			return err;
	}
	return op_fail(op, ERR_UNAVAILABLE, "queue shard %u is busy; try again", shard);
}

/* A race with the owner's renewal can leave the outcome unknown. A command sent twice does no harm.
 */
struct error *shard_send_command(
	struct op *op, struct engine *engine, uint32_t shard, struct slice command)
{
	for (int tries = 1;; tries++) {
		struct error *err = append_command(op, engine, shard, command);
		if (!err || err->kind != ERR_UNCERTAIN || tries == UNCERTAIN_TRIES)
			return err;
	}
}

/* ---- Owning ---- */

static struct lease *find_lease(struct queue *queue, uint32_t shard)
{
	AUTO_LOCK(&queue->lock);
	struct lease *lease = queue->leases;
	while (lease && (lease->shard != shard || lease->is_lost))
		lease = lease->next;
	return lease;
}

/* Ends a lease. The scanner frees the lease when its last job has ended. */
static void give_up(struct queue *queue, struct lease *lease)
{
	AUTO_LOCK(&queue->lock);
	lease->is_lost = true;
	if (queue->own == lease)
		queue->own = NULL;
	outcome_forget_ages(queue, lease->shard);
	metric_add(&shards_owned, -1);
}

static void extend(struct lease *lease, uint64_t begun_ns)
{
	lease->renewed_ns = begun_ns;
	lease->valid_until_ns = begun_ns + lease_ns() / 100 * LEASE_USED_PERCENT;
}

static struct error *acquire(
	struct op *op, struct queue *queue, uint32_t shard, struct shard_row *row)
{
	uint64_t begun_ns = clock_boottime_ns();
	struct queue_shard next = row->state;
	next.owner = queue->run;
	next.owner_name = slice_printf(&op->arena, "%s%s", queue->node_name,
		queue->carrier.is_local_only ? LOCAL_ONLY_SUFFIX : "");
	next.epoch++;
	next.renewals++;
	next.wall_us = clock_realtime_us();
	next.clock_us = row->encoded.ptr ? shard_clock_us(&row->state) : next.wall_us;
	next.is_empty = false;
	if (!row->encoded.ptr)
		next.low = next.dropped = slot_of(next.clock_us);
	struct error *err = replace_shard(op, queue->engine, shard, row, next);
	if (err)
		return err->kind == ERR_CONFLICT ? NULL : err;

	struct lease *lease = HEAP_NEW(struct lease);
	*lease = (struct lease){.shard = shard,
		.epoch = next.epoch,
		.clock_us = next.clock_us,
		.clock_ns = begun_ns,
		.cursor.due_us = next.low * QUEUE_SLOT_US,
		.low = next.low,
		.stored_low = next.low,
		.dropped = next.dropped};
	extend(lease, begun_ns);
	if (queue->engine->is_shared)
		log_info(op, "queue-shard-acquired", FIELD_U64("shard", shard),
			FIELD_SLICE("from", row->state.owner_name));
	metric_add(&shards_owned, 1);
	AUTO_LOCK(&queue->lock);
	lease->next = queue->leases;
	queue->leases = lease;
	if (!queue->own)
		queue->own = lease;
	condition_broadcast(&queue->has_changed);
	return NULL;
}

struct wake *lease_add_wake(struct lease *lease, struct slice command)
{
	struct wake **end = &lease->wakes;
	while (*end)
		end = &(*end)->next;
	*end = HEAP_NEW(struct wake);
	**end = (struct wake){
		.from.due_us = lease->low * QUEUE_SLOT_US, .begun_us = lease_now_us(lease)};
	buf_append(&(*end)->encoded, command);
	return *end;
}

/* Queues the commands from the shard's row for the scanner. Taking a command twice does no harm.
 * The caller holds queue->lock. */
static void take_commands(struct lease *lease, struct slice commands)
{
	for (struct reader reader = reader_of(commands); reader.rest.len && !reader.failed;)
		lease_add_wake(lease, reader_slice(&reader));
	lease->taken_commands.len = 0;
	buf_append(&lease->taken_commands, commands);
}

/* Returns the commands that were added after those that have been taken. */
static struct slice drop_finished(const struct lease *lease, struct slice commands)
{
	struct slice taken = buf_as_slice(&lease->taken_commands);
	return taken.len && slice_starts_with(commands, taken) ? slice_from(commands, taken.len)
							       : commands;
}

/* Builds the shard's next row. Returns false if there is nothing to write yet. */
static bool plan_renewal(struct queue *queue, struct lease *lease, const struct shard_row *row,
	bool releases, struct queue_shard *ret_next)
{
	AUTO_LOCK(&queue->lock);
	bool is_due = queue->engine->is_shared &&
		      clock_boottime_ns() - lease->renewed_ns >= lease_ns() / 4;
	/* The stored clock must stay close to the real one: shard_end_us depends on it. */
	bool is_stale = lease_now_us(lease) - row->state.clock_us >= 2 * QUEUE_SLOT_US;
	bool is_drained = lease->is_drained && queue->own != lease;
	bool has_commands = row->state.commands.len && !lease->wakes;
	if (!is_due && !is_stale && !releases && !is_drained && !has_commands &&
		lease->low == lease->stored_low)
		return false;
	*ret_next = row->state;
	ret_next->renewals++;
	ret_next->clock_us = lease_now_us(lease);
	ret_next->wall_us = clock_realtime_us();
	ret_next->low = lease->low;
	ret_next->dropped = lease->dropped;
	if (!lease->wakes)
		ret_next->commands = drop_finished(lease, row->state.commands);
	if (releases || is_drained) {
		ret_next->owner = (struct uuid){0};
		ret_next->is_empty = is_drained;
		return true;
	}
	if (!lease->wakes)
		take_commands(lease, ret_next->commands);
	return true;
}

static struct error *renew(struct op *op, struct queue *queue, struct lease *lease,
	struct shard_row *row, bool releases)
{
	struct queue_shard next;
	uint64_t begun_ns = clock_boottime_ns();
	if (row->state.epoch < lease->epoch)
		return NULL; /* the read does not show our own write yet */
	if (row->state.epoch > lease->epoch || !uuid_equal(row->state.owner, queue->run)) {
		log_warn(op, "queue-shard-lost", FIELD_U64("shard", lease->shard),
			FIELD_SLICE("to", row->state.owner_name));
		give_up(queue, lease);
		return NULL;
	}
	if (!plan_renewal(queue, lease, row, releases, &next))
		return NULL;
	/* A release may take effect even if it fails, so the lease ends first. */
	bool ends = uuid_is_nil(next.owner);
	uint32_t shard = lease->shard;
	if (ends)
		give_up(queue, lease);
	struct error *err = replace_shard(op, queue->engine, shard, row, next);
	if (err || ends)
		return err && err->kind != ERR_CONFLICT ? err : NULL;
	AUTO_LOCK(&queue->lock);
	extend(lease, begun_ns);
	lease->stored_low = next.low;
	condition_broadcast(&queue->has_changed);
	return NULL;
}

/* The silence is measured from after the read that first saw the renewal, so it starts later than
 * the owner's lease. */
static bool has_been_silent(struct queue *queue, uint32_t shard, const struct queue_shard *state,
	uint64_t read_begun_ns)
{
	struct sighting *seen = &queue->sightings[shard];
	if (seen->renewals != state->renewals)
		*seen = (struct sighting){state->renewals, clock_boottime_ns()};
	return read_begun_ns >= seen->since_ns + lease_ns();
}

static bool has_own(struct queue *queue)
{
	AUTO_LOCK(&queue->lock);
	for (struct lease *lease = queue->leases; lease && !queue->own; lease = lease->next)
		if (!lease->is_lost)
			queue->own = lease;
	return queue->own != NULL;
}

/* A released shard is left alone for the duration of a lease, so that a node that restarts finds it
 * free. */
static bool should_acquire(struct queue *queue, uint32_t shard, const struct queue_shard *state,
	uint64_t read_begun_ns)
{
	bool is_silent = has_been_silent(queue, shard, state, read_begun_ns);
	if (!queue->engine->is_shared || uuid_equal(state->owner, queue->run))
		return true;
	/* Mail for other servers is left to a node that can send it. */
	if (queue->carrier.is_local_only && !state->is_empty && !shard_is_local_only(state))
		return false;
	if (uuid_is_nil(state->owner) && !has_own(queue))
		return true;
	return is_silent && !state->is_empty;
}

/* If each node read all shards at every step, the load would grow with the square of their number.
 * A node that has only its own shard looks at the others five times per lease. */
static struct lease *find_only_lease(struct queue *queue, uint64_t now_ns)
{
	AUTO_LOCK(&queue->lock);
	bool is_only = queue->own && queue->leases == queue->own && !queue->own->next;
	bool may_wait = queue->engine->is_shared && now_ns < queue->surveyed_ns + lease_ns() / 5;
	return is_only && may_wait ? queue->own : NULL;
}

struct error *queue_keep_leases(struct op *op, struct queue *queue)
{
	struct shard_row *rows;
	struct error *first = NULL;
	uint32_t count;
	uint64_t begun_ns = clock_boottime_ns();
	struct lease *only = find_only_lease(queue, begun_ns);
	if (only) {
		struct shard_row row;
		TRY(read_shard(op, queue->engine, only->shard, &row));
		return renew(op, queue, only, &row, false);
	}
	TRY(shards_read(op, queue->engine, &rows, &count));
	queue->surveyed_ns = begun_ns;
	for (uint32_t shard = 0; shard < count; shard++) {
		struct lease *lease = find_lease(queue, shard);
		struct error *err = NULL;
		if (lease)
			err = renew(op, queue, lease, &rows[shard], false);
		else if (should_acquire(queue, shard, &rows[shard].state, begun_ns))
			err = acquire(op, queue, shard, &rows[shard]);
		first = first ? first : err;
	}
	if (first || has_own(queue))
		return first;
	if (count == SHARDS_MAX)
		return op_fail(op, ERR_UNAVAILABLE, "all %d queue shards are taken", SHARDS_MAX);
	return acquire(op, queue, count, &(struct shard_row){0});
}

struct error *queue_release(struct op *op, struct queue *queue)
{
	struct shard_row *rows;
	uint32_t count;
	if (!queue->leases)
		return NULL;
	TRY(shards_read(op, queue->engine, &rows, &count));
	for (uint32_t shard = 0; shard < count; shard++) {
		struct lease *lease = find_lease(queue, shard);
		if (lease)
			TRY(renew(op, queue, lease, &rows[shard], true));
	}
	return NULL;
}
