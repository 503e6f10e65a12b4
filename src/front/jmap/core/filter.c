/* Reads and evaluates the filter and the sort order of a query (RFC 8620 section 5.5). */

#include "format/text/casemap.h"
#include "format/text/charset.h"
#include "front/jmap/core/query.h"

#define FILTER_NODES_MAX 2000
#define FILTER_TEXT_MAX 4096

struct filter_reading {
	struct jmap_call *call;
	jmap_condition_reader read;
	void *context;
	size_t count;
};

static struct error *new_node(
	struct filter_reading *r, enum jmap_operator kind, struct jmap_filter **ret_node)
{
	if (++r->count > FILTER_NODES_MAX)
		return jmap_fail(r->call, "unsupportedFilter", "A filter can have at most %d parts",
			FILTER_NODES_MAX);
	*ret_node = ARENA_NEW(&r->call->op->arena, struct jmap_filter);
	(*ret_node)->kind = kind;
	return NULL;
}

static struct error *read_condition(
	struct filter_reading *r, json_t *object, struct jmap_filter **ret_node)
{
	const char *name;
	json_t *value;
	TRY(new_node(r, JMAP_AND, ret_node));
	struct jmap_filter **last = &(*ret_node)->first;
	json_object_foreach (object, name, value) {
		TRY(new_node(r, JMAP_CONDITION, last));
		(*last)->property = name;
		(*last)->value = value;
		TRY(r->read(r->call, r->context, *last));
		if (json_string_length(value) > FILTER_TEXT_MAX)
			return jmap_fail(r->call, "unsupportedFilter",
				"A filter's text can have at most %d octets", FILTER_TEXT_MAX);
		last = &(*last)->next;
	}
	return NULL;
}

static struct error *read_node(
	struct filter_reading *r, json_t *object, struct jmap_filter **ret_node)
{
	static const char *const names[] = {
		[JMAP_AND] = "AND", [JMAP_OR] = "OR", [JMAP_NOT] = "NOT"};
	const json_t *name = json_object_get(object, "operator");
	const json_t *conditions = json_object_get(object, "conditions");
	size_t kind = 0;
	if (!json_is_object(object))
		return jmap_fail(r->call, "invalidArguments", "A filter must be an object");
	if (!name)
		return read_condition(r, object, ret_node);
	while (kind < ARRAY_SIZE(names) &&
		!slice_equal(json_slice(name), slice_from_cstr(names[kind])))
		kind++;
	if (kind == ARRAY_SIZE(names) || !json_is_array(conditions) ||
		json_object_size(object) != 2)
		return jmap_fail(r->call, "invalidArguments",
			"An operator must be AND, OR or NOT, with an array of conditions");
	TRY(new_node(r, (enum jmap_operator)kind, ret_node));
	struct jmap_filter **last = &(*ret_node)->first;
	for (size_t i = 0; i < json_array_size(conditions); i++, last = &(*last)->next)
		TRY(read_node(r, json_array_get(conditions, i), last));
	return NULL;
}

struct error *jmap_filter_read(struct jmap_call *call, jmap_condition_reader read, void *context,
	struct jmap_filter **ret_filter)
{
	struct filter_reading r = {call, read, context};
	json_t *given = jmap_member(call->arguments, "filter");
	return given ? read_node(&r, given, ret_filter) : new_node(&r, JMAP_AND, ret_filter);
}

bool jmap_filter_matches(const struct jmap_filter *filter,
	bool (*matches)(const struct jmap_filter *leaf, const void *object), const void *object)
{
	if (filter->kind == JMAP_CONDITION)
		return matches(filter, object);
	const bool deciding = filter->kind != JMAP_AND;
	for (const struct jmap_filter *operand = filter->first; operand; operand = operand->next)
		if (jmap_filter_matches(operand, matches, object) == deciding)
			return filter->kind == JMAP_OR;
	return filter->kind != JMAP_OR;
}

bool jmap_text_contains(struct arena *arena, struct slice text, struct slice wanted)
{
	struct arena_mark mark = arena_mark(arena);
	const bool contains = !wanted.len || utf8_contains(arena, text, utf8_fold(arena, wanted));
	arena_release(arena, mark);
	return contains;
}

/* ---- Sorting ---- */

static struct error *read_comparator(
	struct jmap_call *call, const char *properties, json_t *object, struct jmap_comparator *out)
{
	const json_t *ascending = jmap_member(object, "isAscending");
	const json_t *collation = jmap_member(object, "collation");
	*out = (struct jmap_comparator){
		.property = json_string_value(json_object_get(object, "property")),
		.collation = collation ? json_string_value(collation) : "i;unicode-casemap",
		.is_ascending = !json_is_false(ascending),
		.object = object};
	if (!out->property || !out->collation || (ascending && !json_is_boolean(ascending)))
		return jmap_fail(call, "invalidArguments", "sort must be an array of Comparators");
	if (!jmap_is_listed(properties, out->property))
		return jmap_fail(call, "unsupportedSort", "Cannot sort by %s", out->property);
	if (!jmap_is_listed(JMAP_COLLATIONS, out->collation))
		return jmap_fail(call, "unsupportedSort", "Unknown collation: %s", out->collation);
	return NULL;
}

struct error *jmap_sort_read(
	struct jmap_call *call, const char *properties, struct jmap_sort *ret_sort)
{
	const json_t *given = jmap_member(call->arguments, "sort");
	if (given && !json_is_array(given))
		return jmap_fail(call, "invalidArguments", "sort must be an array of Comparators");
	ret_sort->count = json_array_size(given);
	if (ret_sort->count > JMAP_COMPARATORS_MAX)
		return jmap_fail(call, "unsupportedSort", "A sort can have at most %d Comparators",
			JMAP_COMPARATORS_MAX);
	for (size_t i = 0; i < ret_sort->count; i++)
		TRY(read_comparator(
			call, properties, json_array_get(given, i), &ret_sort->items[i]));
	return NULL;
}

struct sorted_object {
	json_t *object;
	struct slice key, id;
};

/* Builds a key whose bytes compare as the Comparators do. Texts contain no NUL, so a NUL ends each
 * text. */
static struct slice sort_key(
	struct arena *arena, const struct jmap_sort *sort, const json_t *object)
{
	struct buf key = buf_in(arena);
	for (size_t i = 0; i < sort->count; i++) {
		const json_t *value = json_object_get(object, sort->items[i].property);
		size_t start = key.len;
		buf_u64(&key,
			(uint64_t)(json_integer_value(value) + JMAP_INT_MAX) + json_is_true(value));
		if (json_string_length(value))
			buf_append(&key, casemap_key(arena, json_slice(value)));
		buf_u8(&key, 0);
		for (; !sort->items[i].is_ascending && start < key.len; start++)
			AT(key, start) = (char)~AT(key, start);
	}
	return buf_as_slice(&key);
}

static int compare_objects(const void *left, const void *right)
{
	const struct sorted_object *a = left, *b = right;
	int order = slice_compare(a->key, b->key);
	return order ? order : slice_compare(a->id, b->id);
}

void jmap_sort_objects(struct jmap_call *call, const struct jmap_sort *sort, json_t *objects)
{
	struct arena *arena = &call->op->arena;
	size_t count = json_array_size(objects);
	struct sorted_object *items = ARENA_ARRAY(arena, struct sorted_object, count + 1);
	for (size_t i = 0; i < count; i++) {
		json_t *object = json_incref(json_array_get(objects, i));
		items[i] = (struct sorted_object){object, sort_key(arena, sort, object),
			json_slice(json_object_get(object, "id"))};
	}
	qsort(items, count, sizeof(*items), compare_objects);
	for (size_t i = 0; i < count; i++)
		json_array_set_new(objects, i, items[i].object);
}
