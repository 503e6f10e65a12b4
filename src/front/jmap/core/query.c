/* Pages the results of a query, and answers Foo/changes and Foo/queryChanges. */

#include "front/jmap/core/query.h"

struct error *jmap_window_read(struct jmap_call *call, struct jmap_window *ret_window)
{
	*ret_window = (struct jmap_window){.limit = UINT64_MAX};
	TRY(jmap_argument_int(call, "position", &ret_window->position));
	TRY(jmap_argument_string(call, "anchor", &ret_window->anchor));
	TRY(jmap_argument_int(call, "anchorOffset", &ret_window->anchor_offset));
	TRY(jmap_argument_unsigned(call, "limit", &ret_window->limit));
	TRY(jmap_argument_bool(call, "calculateTotal", &ret_window->wants_total));
	ret_window->anchor = jmap_resolve_id(call, ret_window->anchor);
	ret_window->is_limit_reduced = ret_window->limit > jmap_limits.query_results;
	ret_window->limit = MIN_OF(ret_window->limit, jmap_limits.query_results);
	return NULL;
}

static const char *id_of_object(
	const struct jmap_results *results, size_t index, struct jmap_id *space)
{
	return json_string_value(json_object_get(json_array_get(results->items, index), "id"));
}

struct jmap_results jmap_results_of(const json_t *objects, const char *state)
{
	return (struct jmap_results){.count = json_array_size(objects),
		.id_at = id_of_object,
		.items = objects,
		.total = json_array_size(objects),
		.state = state,
		.can_calculate_changes = true};
}

static struct error *find_start(struct jmap_call *call, const struct jmap_window *window,
	const struct jmap_results *results, int64_t *ret_start)
{
	struct jmap_id space;
	size_t at = 0;
	if (!window->anchor) {
		*ret_start =
			window->position + (window->position < 0 ? (int64_t)results->total : 0);
		return NULL;
	}
	while (at < results->count &&
		strcmp(results->id_at(results, at, &space), window->anchor) != 0)
		at++;
	if (at == results->count)
		return jmap_fail(call, "anchorNotFound", "The anchor is not in the results");
	*ret_start = (int64_t)at + window->anchor_offset;
	return NULL;
}

struct error *jmap_query_reply(struct jmap_call *call, const struct jmap_window *window,
	const struct jmap_results *results)
{
	struct jmap_id space;
	int64_t start;
	TRY(find_start(call, window, results, &start));
	const size_t first = (size_t)MAX_OF(start, 0);
	json_t *ids = json_array();
	for (size_t i = first; i < results->count && i - first < window->limit; i++)
		jmap_add(ids, json_string_nocheck(results->id_at(results, i, &space)));
	jmap_put(call->result, "queryState", json_string(results->state));
	jmap_put(call->result, "canCalculateChanges", json_boolean(results->can_calculate_changes));
	jmap_put(call->result, "position", json_integer((json_int_t)first));
	jmap_put(call->result, "ids", ids);
	if (window->wants_total)
		jmap_put(call->result, "total", json_integer((json_int_t)results->total));
	if (window->is_limit_reduced)
		jmap_put(call->result, "limit", json_integer((json_int_t)window->limit));
	return NULL;
}

static struct error *begin(struct jmap_call *call, const char *since, struct jmap_changes *out)
{
	*out = (struct jmap_changes){.max = UINT64_MAX,
		.created = jmap_keep(call, json_array()),
		.updated = jmap_keep(call, json_array()),
		.destroyed = jmap_keep(call, json_array())};
	TRY(jmap_argument_string(call, since, &out->old_state));
	TRY(jmap_argument_unsigned(call, "maxChanges", &out->max));
	out->new_state = out->old_state;
	return out->old_state ? NULL : jmap_fail(call, "invalidArguments", "%s is required", since);
}

struct error *jmap_changes_begin(struct jmap_call *call, struct jmap_changes *ret_changes)
{
	TRY(begin(call, "sinceState", ret_changes));
	/* The default limit is maxObjectsInGet, because clients pass the ids straight to
	 * Foo/get. */
	if (ret_changes->max == UINT64_MAX)
		ret_changes->max = jmap_limits.objects_in_get;
	return ret_changes->max ? NULL
				: jmap_fail(call, "invalidArguments", "maxChanges must be above 0");
}

void jmap_changes_reply(struct jmap_call *call, const struct jmap_changes *changes)
{
	jmap_put(call->result, "oldState", json_string(changes->old_state));
	jmap_put(call->result, "newState", json_string(changes->new_state));
	jmap_put(call->result, "hasMoreChanges", json_boolean(changes->has_more));
	jmap_put(call->result, "created", json_incref(changes->created));
	jmap_put(call->result, "updated", json_incref(changes->updated));
	jmap_put(call->result, "destroyed", json_incref(changes->destroyed));
}

/* upToId only permits a shorter response, so it is validated but not used. */
struct error *jmap_query_changes_begin(struct jmap_call *call, struct jmap_changes *ret_changes)
{
	const char *up_to_id = NULL;
	TRY(jmap_argument_string(call, "upToId", &up_to_id));
	return begin(call, "sinceQueryState", ret_changes);
}

struct error *jmap_query_changes_reply(struct jmap_call *call, const struct jmap_changes *changes,
	const struct jmap_results *results)
{
	json_t *removed = jmap_keep(call, json_copy(changes->destroyed));
	json_t *added = jmap_keep(call, json_array());
	json_auto_t *candidates = json_object();
	const json_t *lists[] = {changes->created, changes->updated};
	struct jmap_id space;
	bool wants_total = false;
	TRY(jmap_argument_bool(call, "calculateTotal", &wants_total));
	json_array_extend(removed, changes->updated);
	for (size_t k = 0; k < ARRAY_SIZE(lists); k++)
		for (size_t i = 0; i < json_array_size(lists[k]); i++)
			jmap_put(candidates, json_string_value(json_array_get(lists[k], i)),
				json_true());
	for (size_t i = 0;
		i < results->count && json_array_size(added) < json_object_size(candidates); i++) {
		const char *id = results->id_at(results, i, &space);
		if (json_object_get(candidates, id))
			jmap_add(added, json_pack("{ss sI}", "id", id, "index", (json_int_t)i));
	}
	if (json_array_size(removed) + json_array_size(added) > changes->max)
		return jmap_fail(call, "tooManyChanges", "There are more changes than maxChanges");
	/* Foo/queryChanges cannot be paged. A client that chains Foo/get to it must query again. */
	if (changes->max == UINT64_MAX && json_array_size(added) > jmap_limits.objects_in_get)
		return jmap_fail(call, "cannotCalculateChanges",
			"More objects were added than maxObjectsInGet; set maxChanges to get them");
	jmap_put(call->result, "oldQueryState", json_string(changes->old_state));
	jmap_put(call->result, "newQueryState", json_string(results->state));
	if (wants_total)
		jmap_put(call->result, "total", json_integer((json_int_t)results->total));
	jmap_put(call->result, "removed", json_incref(removed));
	jmap_put(call->result, "added", json_incref(added));
	return NULL;
}
