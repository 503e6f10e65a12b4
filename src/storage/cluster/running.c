#include "storage/cluster/running.h"

#include "base/clock.h"

/* A node counts as stopped after this long, which is three missed heartbeats. */
#define SILENT_S 15

static bool reads_writes_of(struct slice reader, struct slice writer)
{
	const struct slice separator = SLICE(CONTENT_FALLBACK_SEPARATOR);
	const struct slice written = slice_range(writer, 0, slice_find(writer, separator));
	const size_t end = slice_find(reader, separator);
	return slice_equal(written, slice_range(reader, 0, end)) ||
	       slice_equal(written, slice_from(reader, end + separator.len));
}

bool node_contents_agree(struct slice ours, struct slice theirs)
{
	return !ours.len || !theirs.len ||
	       (reads_writes_of(ours, theirs) && reads_writes_of(theirs, ours));
}

bool node_has_announced(const struct node_info *node, const struct node_info *before, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (uuid_equal(before[i].id, node->id))
			return before[i].seen_us != node->seen_us;
	return true;
}

struct error *node_find_running(struct op *op, struct engine *engine, struct uuid self,
	node_filter matches, const void *context, const struct node_info **ret_node)
{
	struct node_info *before, *nodes;
	size_t before_count, count;
	*ret_node = NULL;
	if (!engine->is_shared)
		return NULL;
	TRY(node_list(op, engine, &before, &before_count));

	for (int second = 0; second <= SILENT_S; second++) {
		bool is_any_recent = false;
		TRY(node_list(op, engine, &nodes, &count));
		for (const struct node_info *node = nodes; node < nodes + count; node++) {
			if (node->has_stopped || uuid_equal(node->id, self) ||
				(matches && !matches(node, context)))
				continue;
			if (node_has_announced(node, before, before_count))
				*ret_node = node;
			is_any_recent |= node->seen_us + SILENT_S * US_PER_S > clock_realtime_us();
		}
		if (*ret_node || !is_any_recent)
			break;
		clock_sleep_ns(NS_PER_S);
	}
	return NULL;
}
