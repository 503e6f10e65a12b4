#include "storage/cluster/features.h"

#include "base/clock.h"
#include "base/random.h"
#include "storage/cluster/running.h"
#include "storage/engine/overwrite.h"
#include "storage/engine/reserve.h"
#include "storage/schema/admin.h"
#include "storage/schema/features.h"

#define ATTEMPTS 10
#define CONFLICT_PAUSE_NS (50 * NS_PER_MS)
#define REGISTER_AGAIN_US (3600 * US_PER_S)

/* One read of the gate's partition, and the changes that follow from it. */
struct round {
	struct uuid node; /* nil if the caller is not a node */
	uint32_t supported;
	bool drops_older_nodes; /* the operator has confirmed that older nodes are stopped */
	struct slice partition;
	uint64_t now_us;
	struct slice expected; /* the static row; ptr NULL: none */
	uint32_t enabled;      /* the stored level; 0 if none is enabled */
	uint32_t common;       /* the highest level that every node supports */
	bool is_registered;
	struct mutations changes;
};

/* ---- The level ---- */

static struct slice key_level(struct arena *arena, uint32_t level)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, FEATURE_ENABLED);
	buf_u32(&key, level);
	return buf_as_slice(&key);
}

static void put_level(struct op *op, struct mutations *changes, uint32_t level)
{
	const struct feature_enabled row = {.since_us = clock_realtime_us()};
	mutations_put(changes, &task_table, key_features(&op->arena), key_level(&op->arena, level),
		row_encode_in(&op->arena, &feature_enabled_row, &row), 0);
}

static bool is_of_kind(const struct engine_row *row, enum feature_row_kind kind)
{
	return row->key.len && (uint8_t)AT(row->key, 0) == kind;
}

/* Returns 0 if the key is damaged. The level is the key, so it survives damage to the value. But if
 * the checksum fails and this release does not know the level, the damage is probably in the key.
 */
static uint32_t level_of(const struct engine_row *row)
{
	struct reader key = reader_of(slice_from(row->key, 1));
	const uint32_t level = reader_u32(&key);
	return key.failed || key.rest.len || (row->is_damaged && level > FEATURE_LEVEL_LATEST)
		       ? 0
		       : level;
}

static struct error *scan_gate(
	struct op *op, struct engine *engine, enum read_level level, struct engine_rows *ret_rows)
{
	return engine_scan(engine, op, &task_table, key_features(&op->arena), SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, level, ret_rows);
}

static struct error *find_enabled(struct op *op, struct engine_rows rows, uint32_t *ret_enabled)
{
	*ret_enabled = 0;
	for (const struct engine_row *row = rows.rows; row < rows.rows + rows.count; row++) {
		if (!is_of_kind(row, FEATURE_ENABLED))
			continue;
		const uint32_t level = level_of(row);
		if (!level)
			return op_fail(op, ERR_CORRUPT, "a row of task has a damaged key");
		*ret_enabled = MAX_OF(*ret_enabled, level);
	}
	return NULL;
}

/* A damaged block of the embedded store fails every scan of the partition. The row that
 * features_repair() has written is in a newer file, where a read of its key finds it. */
static struct error *find_latest_level(struct op *op, struct engine *engine, bool *ret_found)
{
	struct engine_row row;
	return engine_get(engine, op, &task_table, key_features(&op->arena),
		key_level(&op->arena, FEATURE_LEVEL_LATEST), READ_NORMAL, ret_found, &row);
}

/* ---- The registrations ---- */

static void put_node(struct op *op, struct round *round, struct slice key, uint32_t supported)
{
	const struct feature_node node = {.supported = supported, .seen_us = round->now_us};
	mutations_put(&round->changes, &task_table, round->partition, key,
		row_encode_in(&op->arena, &feature_node_row, &node), 0);
}

static void take_node(struct op *op, const struct engine *engine, struct round *round,
	const struct engine_row *row)
{
	struct feature_node node;
	const bool is_damaged = row_decode(op, &feature_node_row, row->value, &node) != NULL;
	if (is_damaged)
		node = (struct feature_node){.seen_us = round->now_us};
	const bool is_older = node.supported < FEATURE_LEVEL_OLDEST;

	if (slice_equal(slice_from(row->key, 1), uuid_as_slice(&round->node))) {
		round->is_registered = node.supported == round->supported &&
				       round->now_us < node.seen_us + REGISTER_AGAIN_US;
	} else if (!engine->is_shared || round->now_us > node.seen_us + FEATURE_NODE_EXPIRY_US ||
		   (is_older && round->drops_older_nodes)) {
		mutations_delete(&round->changes, &task_table, round->partition, row->key, 0);
	} else if (is_damaged && round->enabled >= FEATURE_LEVEL_OLDEST) {
		/* Replace the damaged registration by one at the enabled level, which the node must
		 * support. That blocks higher levels until the node registers again or expires. */
		put_node(op, round, row->key, round->enabled);
		round->common = MIN_OF(round->common, round->enabled);
	} else {
		round->common = MIN_OF(round->common, node.supported);
	}
}

/* ---- Negotiating ---- */

/* One CAS covers registrations and levels, so no node can register below a level being enabled. */
static struct error *write_gate(struct op *op, struct engine *engine, struct round *round)
{
	USE_DISK_RESERVE(op);
	struct task_list list = {0};
	struct slice current;
	if (round->expected.ptr)
		TRY(row_decode(op, &task_list_row, round->expected, &list));
	list.revision++;
	mutations_put(&round->changes, &task_table, round->partition, SLICE_NONE,
		row_encode_in(&op->arena, &task_list_row, &list), 0);
	const struct cas cas = {.table = &task_table,
		.partition = round->partition,
		.expected = round->expected,
		.mutations = round->changes.items,
		.mutation_count = round->changes.count};
	return engine_cas(engine, op, &cas, &current);
}

static struct error *refuse_older_cluster(struct op *op, uint32_t enabled)
{
	return op_fail(op, ERR_INVALID,
		"the cluster is at feature level %u and has nodes older than 0.9.0, which cannot "
		"run "
		"beside this release. Upgrade every node to 0.9.0 first, or stop every node and "
		"run "
		"`holdfastctl schema create --nodes-stopped`",
		MAX_OF(enabled, UINT32_C(1)));
}

/* A failed read leaves *inout_enabled as an earlier attempt has set it. */
static struct error *negotiate_once(struct op *op, struct engine *engine, enum read_level level,
	struct round *round, uint32_t *inout_enabled)
{
	struct engine_rows rows;
	bool is_latest = false;
	struct error *err = scan_gate(op, engine, level, &rows);
	if (err && err->kind == ERR_CORRUPT && !engine->is_shared)
		TRY(find_latest_level(op, engine, &is_latest));
	if (is_latest)
		*inout_enabled = FEATURE_LEVEL_LATEST;
	TRY(err);
	TRY(find_enabled(op, rows, &round->enabled));

	for (const struct engine_row *row = rows.rows; row < rows.rows + rows.count; row++) {
		if (!row->key.len)
			round->expected = row->is_damaged ? SLICE("") : row->value;
		else if (is_of_kind(row, FEATURE_NODE))
			take_node(op, engine, round, row);
	}
	if (MAX_OF(round->enabled, round->common) < FEATURE_LEVEL_OLDEST) {
		*inout_enabled = 0;
		return refuse_older_cluster(op, round->enabled);
	}
	*inout_enabled = MAX_OF(round->enabled, (uint32_t)FEATURE_LEVEL_OLDEST);

	const bool is_node = !uuid_is_nil(round->node);
	if (round->enabled > round->supported ||
		(!is_node && round->enabled >= FEATURE_LEVEL_OLDEST))
		return NULL;
	if (is_node && !round->is_registered)
		put_node(op, round, key_id_row(&op->arena, FEATURE_NODE, round->node),
			round->supported);
	if (round->common > round->enabled)
		put_level(op, &round->changes, round->common);
	if (round->changes.count)
		TRY(write_gate(op, engine, round));
	*inout_enabled = MAX_OF(round->enabled, round->common);
	return NULL;
}

/* The caller sets only `node`, `supported` and `drops_older_nodes` in `request`. */
static struct error *negotiate(
	struct op *op, struct engine *engine, struct round request, uint32_t *ret_enabled)
{
	*ret_enabled = 0;
	for (int attempt = 1;; attempt++) {
		struct round round = request;
		round.partition = key_features(&op->arena);
		round.now_us = clock_realtime_us();
		round.common = uuid_is_nil(round.node) ? FEATURE_LEVEL_OLDEST : round.supported;
		round.changes = (struct mutations){.arena = &op->arena};
		struct error *err = negotiate_once(
			op, engine, attempt == 1 ? READ_NORMAL : READ_SERIAL, &round, ret_enabled);
		if (!err || attempt == ATTEMPTS ||
			(err->kind != ERR_CONFLICT && err->kind != ERR_UNCERTAIN))
			return err;
		clock_sleep_ns(random_below(CONFLICT_PAUSE_NS) + 1);
	}
}

struct error *features_negotiate(struct op *op, struct engine *engine, struct uuid node,
	uint32_t supported, uint32_t *ret_enabled)
{
	return negotiate(op, engine, (struct round){node, supported}, ret_enabled);
}

struct error *features_raise_stopped(struct op *op, struct engine *engine)
{
	struct engine_rows rows;
	const struct node_info *running;
	uint32_t enabled;
	TRY(scan_gate(op, engine, READ_SERIAL, &rows));
	TRY(find_enabled(op, rows, &enabled));
	if (enabled >= FEATURE_LEVEL_OLDEST)
		return NULL;

	/* A registration outlives its node by a day, so only the heartbeat shows that it runs. */
	TRY(node_find_running(op, engine, (struct uuid){0}, NULL, NULL, &running));
	if (running)
		return op_fail(op, ERR_EXISTS,
			"the node " SLICE_FMT " is running; stop every node first",
			SLICE_ARG(running->name));
	return negotiate(op, engine,
		(struct round){.supported = FEATURE_LEVEL_OLDEST, .drops_older_nodes = true},
		&enabled);
}

/* ---- Repairing ---- */

struct error *features_repair(struct op *op, struct engine *engine, bool *ret_was_damaged)
{
	const struct slice partition = key_features(&op->arena);
	struct engine_rows rows = {0};
	struct error *err = scan_gate(op, engine, READ_NORMAL, &rows);
	if (err && (err->kind != ERR_CORRUPT || engine->is_shared))
		return err;

	bool is_level_lost = err != NULL;
	struct mutations changes = {.arena = &op->arena};
	for (size_t i = 0; !err && i < rows.count; i++) {
		const struct engine_row *row = &rows.rows[i];
		const bool has_lost_level = is_of_kind(row, FEATURE_ENABLED) && !level_of(row);
		if (has_lost_level || (!row->key.len && row_decode(op, &task_list_row, row->value,
								&(struct task_list){0})))
			mutations_delete(&changes, &task_table, partition, row->key, 0);
		is_level_lost |= has_lost_level;
	}
	if (is_level_lost)
		put_level(op, &changes, FEATURE_LEVEL_LATEST);
	*ret_was_damaged = changes.count != 0;
	return changes.count ? engine_overwrite(engine, op, changes.items, changes.count) : NULL;
}
