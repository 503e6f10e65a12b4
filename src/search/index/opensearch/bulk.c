#include "search/index/opensearch/opensearch_private.h"

#include "base/clock.h"

/* Group commit for bulk writes. A refresh costs far more than one account's few documents, so
 * writes that arrive while a bulk is in flight share the next one. */

/* A larger write gets its own request, so that it does not delay the others. */
#define SHARED_BYTES_MAX KIB(256)

enum share_state { SHARE_WAITS, SHARE_WRITTEN, SHARE_ALONE };

/* One thread's part of a bulk. It is on that thread's stack, and the thread waits until the state
 * changes. */
struct opensearch_share {
	struct slice lines;
	enum share_state state;
	struct opensearch_share *next;
};

/* A versioned delete ignores require_alias, so a bulk of deletes alone would create an index under
 * the alias's name if the alias is gone. One action that requires the alias prevents that. This one
 * writes nothing: its condition is on a document that never exists. */
#define ALIAS_GUARD                                                                            \
	"{\"index\":{\"_id\":\"alias-guard\",\"routing\":\"%s\",\"if_seq_no\":0,\"if_primary_" \
	"term\":1}}\n{}\n"
#define INDEX_ACTION SLICE("{\"index\":")
#define DELETE_ACTION SLICE("{\"delete\":")

/* The guard goes to the shard of the first action, so that no other shard is needed. */
static struct slice with_guard(struct arena *arena, struct slice lines)
{
	if (slice_find(lines, INDEX_ACTION) < lines.len)
		return lines;
	const struct slice name = SLICE("\"routing\":\"");
	const struct slice rest = slice_from(lines, slice_find(lines, name) + name.len);
	const char *routing = arena_cstr(arena, slice_range(rest, 0, slice_find_char(rest, '"')));
	return slice_printf(arena, ALIAS_GUARD SLICE_FMT, routing, SLICE_ARG(lines));
}

/* Returns the offset of an action near the middle, or 0 if there is only one. */
static size_t find_middle_action(struct slice lines)
{
	size_t found = 0;
	struct slice rest = lines, line;
	while (found < lines.len / 2 && slice_split(&rest, '\n', &line))
		if (slice_starts_with(line, INDEX_ACTION) || slice_starts_with(line, DELETE_ACTION))
			found = (size_t)(line.ptr - lines.ptr);
	return found;
}

/* Refreshes at once. A thread that waited for the periodic refresh could index only one page per
 * interval. ERR_LIMIT: the request is too large. */
static struct error *send_request(struct op *op, struct opensearch *shared, struct slice lines)
{
	struct opensearch_call call = {.method = "POST",
		.path = arena_printf(&op->arena,
			"/%s/_bulk?require_alias=true&refresh=true&filter_path="
			"errors,items.*.status,items.*.error.reason",
			shared->write_alias),
		.body = with_guard(&op->arena, lines),
		.is_bulk = true};
	TRY(opensearch_write(op, shared, &call));
	if (call.status == 413)
		return op_fail(op, ERR_LIMIT,
			"OpenSearch refuses a request of %zu bytes; raise its "
			"http.max_content_length",
			lines.len);
	if (call.status >= 300)
		return opensearch_refused(op, &call, "write message locations");
	return opensearch_parse_bulk(op, call.answer);
}

/* Halves a request until OpenSearch takes it. ERR_INVALID: one document alone is too large. */
static struct error *send_lines(struct op *op, struct opensearch *shared, struct slice lines)
{
	for (struct slice part = lines; part.len;) {
		struct error *err = send_request(op, shared, part);
		if (err && err->kind != ERR_LIMIT)
			return err;
		if (!err)
			part = lines = slice_from(lines, part.len);
		else
			part.len = find_middle_action(part);
		if (err && !part.len)
			return error_reclassify(err, ERR_INVALID);
	}
	return NULL;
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

/* After a pause, waits briefly before sending. The first write then belongs to a new batch of
 * accounts, whose other writes will soon arrive and can share the request. */
static void wait_for_batch(struct opensearch_bulks *bulks, uint64_t batch_ns)
{
	const uint64_t now_ns = clock_monotonic_ns();
	if (now_ns - bulks->ended_ns >= batch_ns / 2)
		condition_wait_until(&bulks->ended, &bulks->lock, now_ns + batch_ns / 20);
}

/* Queues the share and waits. Returns the group, including this share, if the caller must send it,
 * or NULL if another thread has sent it. */
static struct opensearch_share *join_group(
	struct opensearch_bulks *bulks, struct opensearch_share *share, uint64_t batch_ns)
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
	bulks->is_under_way = true;
	wait_for_batch(bulks, batch_ns);
	struct opensearch_share *group = bulks->waiting;
	bulks->waiting = NULL;
	return group;
}

static void end_group(
	struct opensearch_bulks *bulks, struct opensearch_share *group, enum share_state state)
{
	AUTO_LOCK(&bulks->lock);
	for (; group; group = group->next)
		group->state = state;
	bulks->is_under_way = false;
	bulks->ended_ns = clock_monotonic_ns();
	condition_broadcast(&bulks->ended);
}

/* If a group fails, each thread resends its own lines, and so sees only its own error. Documents
 * are versioned, so a duplicate is harmless. */
struct error *opensearch_bulk(struct op *op, struct opensearch *shared, struct slice lines)
{
	if (lines.len > SHARED_BYTES_MAX)
		return send_lines(op, shared, lines);
	struct opensearch_share share = {.lines = lines};
	struct opensearch_share *group =
		join_group(&shared->bulks, &share, shared->live.index.batch_ns);
	if (group) {
		bool has_others = group->next;
		struct error *err = send_group(op, shared, group);
		end_group(&shared->bulks, group, err ? SHARE_ALONE : SHARE_WRITTEN);
		if (!has_others)
			return err;
	}
	return share.state == SHARE_WRITTEN ? NULL : send_lines(op, shared, lines);
}
