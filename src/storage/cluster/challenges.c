#include "storage/cluster/challenges.h"

#include "base/ascii.h"
#include "base/buf.h"
#include "base/clock.h"
#include "storage/schema/cluster.h"
#include "storage/engine/rows.h"

#define PART_MAX 255

static bool is_base64url(struct slice text)
{
	return text.len && text.len <= PART_MAX && ascii_all_alnum_or(text, "-_");
}

static struct slice key_challenge(struct arena *arena, struct slice token)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, NODE_CHALLENGE);
	buf_append(&key, token);
	return buf_as_slice(&key);
}

struct error *challenge_put(struct op *op, struct engine *engine, struct slice response)
{
	struct arena *arena = &op->arena;
	struct slice thumbprint = response, token;
	if (!slice_split(&thumbprint, '.', &token) || !is_base64url(token) ||
		!is_base64url(thumbprint))
		return op_fail(op, ERR_INVALID, "the response must have the form TOKEN.THUMBPRINT");
	return rows_put(engine, op, &node_table, key_shard(arena, NODE_CHALLENGE, 0),
		key_challenge(arena, token), &node_challenge_row,
		&(struct node_challenge){response}, clock_realtime_us());
}

struct error *challenge_find(
	struct op *op, struct engine *engine, struct slice token, struct slice *ret_response)
{
	struct node_challenge challenge = {0};
	bool is_found = false;
	if (is_base64url(token))
		TRY(rows_get(engine, op, &node_table, key_shard(&op->arena, NODE_CHALLENGE, 0),
			key_challenge(&op->arena, token), &node_challenge_row, &is_found,
			&challenge));
	*ret_response = challenge.response;
	return NULL;
}
