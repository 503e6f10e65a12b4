#include "search/index/opensearch/opensearch_private.h"

/* A group commit. A refresh costs far more than the few places that an account has at a time, so
 * what comes while a bulk is under way goes into the next one together. */

/* What is larger is worth a request of its own, and would hold up the others. */
#define SHARED_BYTES_MAX KIB(256)

enum share_state { SHARE_WAITS, SHARE_WRITTEN, SHARE_ALONE };

/* On the stack of a thread that stays until the state is another. */
struct opensearch_share {
	struct slice lines;
	enum share_state state;
	struct opensearch_share *next;
};

/* Made visible at once: a thread that waited for the next refresh would do one page of one account
 * in each interval. */
static struct error *send_lines(struct op *op, struct opensearch *shared, struct slice lines)
{
	struct opensearch_call call = {.method = "POST",
		.path = arena_printf(&op->arena,
			"/%s/_bulk?require_alias=true&refresh=true&filter_path="
			"errors,items.*.status,items.*.error.reason",
			shared->write_alias),
		.body = lines,
		.is_bulk = true};
	TRY(opensearch_write(op, shared, &call));
	if (call.status >= 300)
		return opensearch_refused(op, &call, "write message locations");
	return opensearch_parse_bulk(op, call.answer);
}

static struct error *send_group(
	struct op *op, struct opensearch *shared, const struct opensearch_share *group)
{
	struct buf lines = buf_heap();
	for (; group; group = group->next)
		buf_append(&lines, group->lines);
	struct error *err = send_lines(op, shared, buf_as_slice(&lines));
	buf_done(&lines);
	return err;
}

/* The group that the caller is to send, its own share among them. NULL: another has sent it. */
static struct opensearch_share *join_group(
	struct opensearch_bulks *bulks, struct opensearch_share *share)
{
	AUTO_LOCK(&bulks->lock);
	struct opensearch_share **end = &bulks->waiting;
	while (*end)
		end = &(*end)->next;
	*end = share;
	while (bulks->is_under_way && share->state == SHARE_WAITS)
		condition_wait(&bulks->ended, &bulks->lock);
	if (share->state != SHARE_WAITS)
		return NULL;
	struct opensearch_share *group = bulks->waiting;
	bulks->waiting = NULL;
	bulks->is_under_way = true;
	return group;
}

static void end_group(
	struct opensearch_bulks *bulks, struct opensearch_share *group, enum share_state state)
{
	AUTO_LOCK(&bulks->lock);
	for (; group; group = group->next)
		group->state = state;
	bulks->is_under_way = false;
	condition_broadcast(&bulks->ended);
}

/* After a group has failed each sends its own again, and so learns of its own fault only. Places
 * have versions: what comes twice does no harm. */
struct error *opensearch_bulk(struct op *op, struct opensearch *shared, struct slice lines)
{
	if (lines.len > SHARED_BYTES_MAX)
		return send_lines(op, shared, lines);
	struct opensearch_share share = {.lines = lines};
	struct opensearch_share *group = join_group(&shared->bulks, &share);
	if (group) {
		bool has_others = group->next;
		struct error *err = send_group(op, shared, group);
		end_group(&shared->bulks, group, err ? SHARE_ALONE : SHARE_WRITTEN);
		if (!has_others)
			return err;
	}
	return share.state == SHARE_WRITTEN ? NULL : send_lines(op, shared, lines);
}
