#include "storage/cluster/features.h"

#include "base/clock.h"
#include "base/random.h"
#include "storage/schema/admin.h"
#include "storage/schema/features.h"

#define ATTEMPTS 10
#define CONFLICT_PAUSE_NS (50 * NS_PER_MS)
#define REGISTER_AGAIN_US (3600 * US_PER_S)

/* One read of the gate's partition, and the changes that follow from it. */
struct round {
	struct slice partition;
	struct slice own_key;
	uint32_t supported;
	uint64_t now_us;
	struct slice expected; /* the static row; ptr NULL: none */
	uint32_t enabled;
	uint32_t common; /* the highest level that every node supports */
	bool is_registered;
	struct mutations changes;
};

static void put_node(struct op *op, struct round *round, struct slice key, uint32_t supported)
{
	const struct feature_node node = {.supported = supported, .seen_us = round->now_us};
	mutations_put(&round->changes, &task_table, round->partition, key,
		row_encode_in(&op->arena, &feature_node_row, &node), 0);
}

static void take_node(struct op *op, struct round *round, const struct engine_row *row)
{
	struct feature_node node;
	bool is_damaged = row_decode(op, &feature_node_row, row->value, &node) != NULL;
	if (slice_equal(row->key, round->own_key)) {
		round->is_registered = !is_damaged && node.supported == round->supported &&
				       round->now_us < node.seen_us + REGISTER_AGAIN_US;
	} else if (is_damaged) {
		/* A damaged registration is replaced by one at the base level. That blocks higher
		 * levels until its node registers again or expires. */
		put_node(op, round, row->key, FEATURE_LEVEL_OLDEST);
		round->common = FEATURE_LEVEL_OLDEST;
	} else if (round->now_us > node.seen_us + FEATURE_NODE_EXPIRY_US) {
		mutations_delete(&round->changes, &task_table, round->partition, row->key, 0);
	} else {
		round->common = MIN_OF(round->common, node.supported);
	}
}

static struct error *read_gate(
	struct op *op, struct engine *engine, enum read_level level, struct round *round)
{
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &task_table, round->partition, SLICE_NONE, SLICE_NONE, SIZE_MAX,
		false, level, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		const struct engine_row *row = &rows.rows[i];
		if (!row->key.len) {
			round->expected = row->value;
		} else if (AT(row->key, 0) == FEATURE_NODE) {
			take_node(op, round, row);
		} else if (AT(row->key, 0) == FEATURE_ENABLED) {
			if (row->key.len != 1 + sizeof(uint32_t))
				return op_fail(op, ERR_CORRUPT, "the feature level is damaged");
			struct reader key = reader_of(slice_from(row->key, 1));
			uint32_t enabled = reader_u32(&key);
			round->enabled = MAX_OF(round->enabled, enabled);
		}
	}
	return NULL;
}

static void enable_common_level(struct op *op, struct round *round)
{
	const struct feature_enabled row = {.since_us = round->now_us};
	struct buf key = buf_in(&op->arena);
	buf_u8(&key, FEATURE_ENABLED);
	buf_u32(&key, round->common);
	mutations_put(&round->changes, &task_table, round->partition, buf_as_slice(&key),
		row_encode_in(&op->arena, &feature_enabled_row, &row), 0);
	round->enabled = round->common;
}

/* One CAS covers registrations and levels, so no node can register below a level being enabled. */
static struct error *write_gate(struct op *op, struct engine *engine, struct round *round)
{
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

static struct error *negotiate_once(
	struct op *op, struct engine *engine, enum read_level level, struct round *round)
{
	TRY(read_gate(op, engine, level, round));
	if (round->enabled > round->supported)
		return NULL;
	if (!round->is_registered)
		put_node(op, round, round->own_key, round->supported);
	if (round->common > round->enabled)
		enable_common_level(op, round);
	return round->changes.count ? write_gate(op, engine, round) : NULL;
}

struct error *features_negotiate(struct op *op, struct engine *engine, struct uuid node,
	uint32_t supported, uint32_t *ret_enabled)
{
	for (int attempt = 1;; attempt++) {
		struct round round = {.partition = key_features(&op->arena),
			.own_key = key_id_row(&op->arena, FEATURE_NODE, node),
			.supported = supported,
			.now_us = clock_realtime_us(),
			.enabled = FEATURE_LEVEL_OLDEST,
			.common = supported};
		mutations_init(&round.changes, &op->arena);
		struct error *err = negotiate_once(
			op, engine, attempt == 1 ? READ_NORMAL : READ_SERIAL, &round);
		if (!err) {
			*ret_enabled = round.enabled;
			return NULL;
		}
		if (attempt == ATTEMPTS ||
			(err->kind != ERR_CONFLICT && err->kind != ERR_UNCERTAIN))
			return op_wrap(op, err, "register the node's feature level");
		clock_sleep_ns(random_below(CONFLICT_PAUSE_NS) + 1);
	}
}
