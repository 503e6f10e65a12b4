/* Resolves result references (RFC 8620 section 3.7). */

#include "front/jmap/core/request_private.h"

#include "base/writer.h"

/* The depth is limited, because a reference can repeat a result many times, and nest it deeper with
 * each call. */
#define REFERENCED_DEPTH_MAX 128
/* References are limited, because a path can walk a large result and yield almost nothing. No
 * method has this many arguments. */
#define REFERENCES_PER_CALL 16

const char *jmap_pointer_token(struct arena *arena, struct slice token)
{
	struct byte_writer plain = writer_in(arena, token.len + 1);
	for (size_t i = 0; i < token.len; i++) {
		if (AT(token, i) != '~') {
			PUT(&plain, AT(token, i));
			continue;
		}
		if (++i == token.len || (AT(token, i) != '0' && AT(token, i) != '1'))
			return NULL;
		PUT(&plain, AT(token, i) == '0' ? '~' : '/');
	}
	PUT(&plain, '\0');
	return plain.bytes;
}

static json_t *evaluate(struct arena *arena, json_t *value, struct slice path);

static json_t *evaluate_each(struct arena *arena, const json_t *array, struct slice path)
{
	json_auto_t *all = json_array();
	for (size_t i = 0; i < json_array_size(array); i++) {
		json_auto_t *one = evaluate(arena, json_array_get(array, i), path);
		if (!one)
			return NULL;
		if (json_is_array(one))
			json_array_extend(all, one);
		else
			jmap_add(all, json_incref(one));
	}
	return json_incref(all);
}

/* Returns a new reference, or NULL if the path leads nowhere. */
static json_t *evaluate(struct arena *arena, json_t *value, struct slice path)
{
	if (!value || !path.len)
		return json_incref(value);
	if (AT(path, 0) != '/')
		return NULL;
	size_t end = 1 + slice_find_char(slice_from(path, 1), '/');
	struct slice token = slice_range(path, 1, end), rest = slice_from(path, end);
	uint32_t index;
	if (json_is_array(value) && slice_equal(token, SLICE("*")))
		return evaluate_each(arena, value, rest);
	if (json_is_array(value))
		return slice_parse_u32(token, &index) && (token.len == 1 || AT(token, 0) != '0')
			       ? evaluate(arena, json_array_get(value, index), rest)
			       : NULL;
	struct arena_mark mark = arena_mark(arena);
	const char *name = jmap_pointer_token(arena, token);
	json_t *member = name ? json_object_get(value, name) : NULL;
	arena_release(arena, mark);
	return evaluate(arena, member, rest);
}

/* Adds the value's approximate size as text to the request's total. Returns false if a limit is
 * exceeded. */
static bool count_bytes(json_t *value, unsigned depth, struct jmap_request *request)
{
	const char *name;
	json_t *member;
	request->referenced_bytes += json_string_length(value) + 4;
	if (request->referenced_bytes > jmap_limits.request_bytes ||
		++request->referenced_values > VALUES_MAX || depth > REFERENCED_DEPTH_MAX)
		return false;
	for (size_t i = 0; i < json_array_size(value); i++)
		if (!count_bytes(json_array_get(value, i), depth + 1, request))
			return false;
	json_object_foreach (value, name, member) {
		request->referenced_bytes += strlen(name);
		if (!count_bytes(member, depth + 1, request))
			return false;
	}
	return true;
}

static struct error *resolve(struct jmap_call *call, const json_t *reference, json_t **ret_value)
{
	const json_t *call_id = json_object_get(reference, "resultOf");
	const json_t *path = json_object_get(reference, "path");
	const json_t *response = NULL;
	for (size_t i = json_array_size(call->request->responses); i-- > 0;) {
		const json_t *earlier = json_array_get(call->request->responses, i);
		if (json_equal(json_array_get(earlier, 2), call_id))
			response = earlier;
	}
	if (!json_equal(json_array_get(response, 0), json_object_get(reference, "name")))
		return jmap_fail(call, "invalidResultReference",
			"No earlier response has this call id and name");
	json_t *value =
		json_is_string(path)
			? evaluate(&call->op->arena, json_array_get(response, 1), json_slice(path))
			: NULL;
	if (!value)
		return jmap_fail(call, "invalidResultReference", "The path leads to no value");
	*ret_value = jmap_keep(call, value);
	if (!count_bytes(value, 0, call->request))
		return jmap_fail(
			call, "requestTooLarge", "The referenced results exceed maxSizeRequest");
	return NULL;
}

struct error *jmap_resolve_references(struct jmap_call *call)
{
	json_t *resolved = jmap_keep(call, json_object()), *value;
	const char *name;
	size_t count = 0;
	json_object_foreach (call->arguments, name, value) {
		if (name[0] != '#') {
			jmap_put(resolved, name, json_incref(value));
			continue;
		}
		if (json_object_get(call->arguments, name + 1))
			return jmap_fail(call, "invalidArguments",
				"%s is given both as a value and as a reference", name + 1);
		if (++count > REFERENCES_PER_CALL)
			return jmap_fail(call, "requestTooLarge",
				"A call can have at most %d references", REFERENCES_PER_CALL);
		TRY(resolve(call, value, &value));
		jmap_put(resolved, name + 1, json_deep_copy(value));
	}
	call->arguments = resolved;
	return NULL;
}
