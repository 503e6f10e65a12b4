#include "storage/cluster/notices.h"

#include "base/clock.h"
#include "storage/schema/cluster.h"

struct error *notice_claim(struct op *op, struct engine *engine, struct uuid node,
	struct slice finding, uint64_t lasts_us, enum notice_claim *ret_claim)
{
	struct arena *arena = &op->arena;
	*ret_claim = CLAIM_OURS;
	if (!engine->is_shared)
		return NULL;
	const struct slice partition = key_shard(arena, NODE_NOTICE, 0);
	struct buf key = buf_in(arena);
	buf_u8(&key, NODE_NOTICE);
	buf_append(&key, finding);
	struct node_notice claim = {0};
	struct engine_row row;
	bool is_found;
	TRY(engine_get(engine, op, &node_table, partition, buf_as_slice(&key), READ_NORMAL,
		&is_found, &row));
	if (is_found)
		TRY(row_decode(op, &node_notice_row, row.value, &claim));
	const uint64_t now_us = clock_realtime_us();
	const bool is_current = claim.at_us + lasts_us > now_us && claim.at_us < now_us + lasts_us;
	if (is_current && !uuid_equal(claim.node, node)) {
		*ret_claim = CLAIM_THEIRS;
		return NULL;
	}
	struct mutations rows = {.arena = arena};
	mutations_put(&rows, &node_table, partition, buf_as_slice(&key),
		row_encode_in(arena, &node_notice_row, &(struct node_notice){node, now_us}),
		MAX_OF(now_us, is_found ? row.version + 1 : 0));
	TRY(engine_write(engine, op, rows.items, rows.count, RELAXED));
	*ret_claim = is_current ? CLAIM_OURS : CLAIM_PENDING;
	return NULL;
}
