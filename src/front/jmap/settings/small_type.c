/* Answers get, changes, query and queryChanges from a list of all objects. */

#include "front/jmap/settings/small_type.h"

#include "front/jmap/core/get.h"
#include "mail/store/documents/documents.h"

/* ---- States: GENERATION-VERSION, and -OFFSET between two versions ---- */

struct error *jmap_state_prefix(struct jmap_call *call, const char **ret_prefix)
{
	uint64_t generation;
	TRY(document_generation(call->op, call->service->store, call->account, &generation));
	*ret_prefix = arena_printf(&call->op->arena, "%llu-", (unsigned long long)generation);
	return NULL;
}

static struct error *state_of(
	struct jmap_call *call, struct journal_position position, const char **ret_state)
{
	struct arena *arena = &call->op->arena;
	const char *prefix;
	TRY(jmap_state_prefix(call, &prefix));
	*ret_state = arena_printf(arena, "%s%s%s", prefix, uuid_text(arena, position.version.uuid),
		position.offset ? arena_printf(arena, "-%u", position.offset) : "");
	return NULL;
}

struct error *jmap_fail_unknown_state(struct jmap_call *call)
{
	return jmap_fail(call, "cannotCalculateChanges", "The state is unknown or too old");
}

static struct error *parse_state(
	struct jmap_call *call, const char *state, struct journal_position *ret_position)
{
	const char *prefix;
	TRY(jmap_state_prefix(call, &prefix));
	struct slice text = slice_from(slice_from_cstr(state), strlen(prefix));
	struct slice offset = slice_from(text, UUID_TEXT_LENGTH);
	*ret_position = (struct journal_position){0};
	if (strncmp(state, prefix, strlen(prefix)) != 0 ||
		!uuid_parse(slice_range(text, 0, UUID_TEXT_LENGTH), &ret_position->version.uuid) ||
		(offset.len && (AT(offset, 0) != '-' || !slice_parse_u32(slice_from(offset, 1),
								&ret_position->offset))))
		return jmap_fail_unknown_state(call);
	return NULL;
}

struct error *jmap_document_state(
	struct jmap_call *call, struct slice document, const char **ret_state)
{
	struct journal_position position = {0};
	TRY(document_find(call->op, call->service->store, call->account, document, DOCUMENT_CURRENT,
		&position.version));
	return state_of(call, position, ret_state);
}

struct error *jmap_add_document_state(
	struct jmap_call *call, struct slice document, const char *type_name, json_t *states)
{
	const char *state;
	TRY(jmap_document_state(call, document, &state));
	jmap_put(states, type_name, json_string(state));
	return NULL;
}

/* ---- Get and changes ---- */

static struct error *list(struct jmap_call *call, const struct jmap_small_type *type,
	struct jmap_listing *ret_listing)
{
	*ret_listing = (struct jmap_listing){.objects = jmap_keep(call, json_array())};
	TRY(type->list(call, ret_listing));
	if (ret_listing->state)
		return NULL;
	return state_of(
		call, (struct journal_position){ret_listing->version, 0}, &ret_listing->state);
}

struct error *jmap_small_get(struct jmap_call *call, const struct jmap_small_type *type)
{
	struct jmap_listing listing;
	TRY(list(call, type, &listing));
	return jmap_get_from(call, type->properties, listing.state, listing.objects);
}

static struct error *find_changes(struct jmap_call *call, const struct jmap_small_type *type,
	const struct jmap_listing *listing, struct jmap_changes *changes)
{
	json_t *const lists[] = {[JOURNAL_CREATED] = changes->created,
		[JOURNAL_UPDATED] = changes->updated,
		[JOURNAL_DESTROYED] = changes->destroyed};
	struct journal_position since;
	struct journal_changes found;
	if (type->find_changes)
		return type->find_changes(call, listing, changes);
	TRY(parse_state(call, changes->old_state, &since));
	if (!journal_changes_since(&call->op->arena, &listing->journal, listing->version, since,
		    changes->max, &found))
		return jmap_fail_unknown_state(call);
	for (size_t i = 0; i < found.count; i++)
		jmap_add(
			lists[found.items[i].kind], jmap_id_json(type->id_kind, found.items[i].id));
	changes->has_more = found.has_more;
	return state_of(call, found.reached, &changes->new_state);
}

struct error *jmap_small_changes(struct jmap_call *call, const struct jmap_small_type *type)
{
	struct jmap_changes changes;
	struct jmap_listing listing;
	TRY(jmap_changes_begin(call, &changes));
	TRY(list(call, type, &listing));
	TRY(find_changes(call, type, &listing, &changes));
	jmap_changes_reply(call, &changes);
	return NULL;
}

/* ---- Queries ---- */

struct test {
	struct jmap_call *call;
	const struct jmap_condition *condition;
	int64_t seconds;
};

static bool read_operand(struct test *test, const json_t *value)
{
	switch (test->condition->test) {
	case JMAP_IS_BOOL:
		return json_is_boolean(value);
	case JMAP_IS_ONE_OF:
		for (size_t i = 0; i < json_array_size(value); i++)
			if (!json_is_string(json_array_get(value, i)))
				return false;
		return json_is_array(value);
	case JMAP_IS_BEFORE:
	case JMAP_IS_NOT_BEFORE:
		return jmap_date_parse(value, &test->seconds, NULL);
	case JMAP_IS_STRING:
	case JMAP_CONTAINS_TEXT:
	case JMAP_HAS_ITEM:
		break;
	}
	return json_is_string(value);
}

static struct error *read_condition(struct jmap_call *call, void *context, struct jmap_filter *leaf)
{
	const struct jmap_condition *condition = *(const struct jmap_condition **)context;
	while (condition->name && strcmp(condition->name, leaf->property) != 0)
		condition++;
	if (!condition->name)
		return jmap_fail(call, "unsupportedFilter", "Unknown condition %s", leaf->property);
	struct test *test = ARENA_NEW(&call->op->arena, struct test);
	*test = (struct test){.call = call, .condition = condition};
	leaf->compiled = test;
	if (!read_operand(test, leaf->value))
		return jmap_fail(call, "invalidArguments", "%s has the wrong type", leaf->property);
	return NULL;
}

static bool has_item(const json_t *array, const json_t *wanted)
{
	for (size_t i = 0; i < json_array_size(array); i++)
		if (json_equal(json_array_get(array, i), wanted))
			return true;
	return false;
}

static bool matches(const struct jmap_filter *leaf, const void *object)
{
	const struct test *test = leaf->compiled;
	const json_t *value = json_object_get(object, test->condition->property);
	int64_t seconds;
	switch (test->condition->test) {
	case JMAP_CONTAINS_TEXT:
		return jmap_text_contains(
			&test->call->op->arena, json_slice(value), json_slice(leaf->value));
	case JMAP_IS_ONE_OF:
		return has_item(leaf->value, value);
	case JMAP_HAS_ITEM:
		return has_item(value, leaf->value);
	case JMAP_IS_BEFORE:
		return jmap_date_parse(value, &seconds, NULL) && seconds < test->seconds;
	case JMAP_IS_NOT_BEFORE:
		return jmap_date_parse(value, &seconds, NULL) && seconds >= test->seconds;
	case JMAP_IS_STRING:
	case JMAP_IS_BOOL:
		break;
	}
	return json_equal(value, leaf->value);
}

static struct error *search(struct jmap_call *call, const struct jmap_small_type *type,
	struct jmap_listing *ret_listing, struct jmap_results *ret_results)
{
	const struct jmap_condition *conditions = type->conditions;
	json_t *found = jmap_keep(call, json_array());
	struct jmap_filter *filter;
	struct jmap_sort sort;
	TRY(jmap_filter_read(call, read_condition, &conditions, &filter));
	TRY(jmap_sort_read(call, type->sort_properties, &sort));
	/* RFC 8621 7.3 calls the sort by sendAt "sentAt". */
	for (size_t i = 0; i < sort.count; i++)
		if (strcmp(sort.items[i].property, "sentAt") == 0)
			sort.items[i].property = "sendAt";
	TRY(list(call, type, ret_listing));
	for (size_t i = 0; i < json_array_size(ret_listing->objects); i++) {
		json_t *object = json_array_get(ret_listing->objects, i);
		if (jmap_filter_matches(filter, matches, object))
			jmap_add(found, json_incref(object));
	}
	jmap_sort_objects(call, &sort, found);
	*ret_results = jmap_results_of(found, ret_listing->state);
	ret_results->can_calculate_changes = true;
	return NULL;
}

struct error *jmap_small_query(struct jmap_call *call, const struct jmap_small_type *type)
{
	struct jmap_window window;
	struct jmap_listing listing;
	struct jmap_results results;
	TRY(jmap_window_read(call, &window));
	TRY(search(call, type, &listing, &results));
	return jmap_query_reply(call, &window, &results);
}

struct error *jmap_small_query_changes(struct jmap_call *call, const struct jmap_small_type *type)
{
	struct jmap_changes changes;
	struct jmap_listing listing;
	struct jmap_results results;
	TRY(jmap_query_changes_begin(call, &changes));
	TRY(search(call, type, &listing, &results));
	uint64_t max = changes.max;
	changes.max = UINT64_MAX;
	TRY(find_changes(call, type, &listing, &changes));
	changes.max = max;
	return jmap_query_changes_reply(call, &changes, &results);
}

/* ---- Properties ---- */

struct error *jmap_small_id(
	struct jmap_call *call, const char *id, char kind, struct uuid *ret_uuid)
{
	if (jmap_id_parse(id, kind, ret_uuid) && !uuid_is_nil(*ret_uuid))
		return NULL;
	return jmap_fail(call, "notFound", "There is no such object");
}

struct error *jmap_property_text(
	struct jmap_call *call, const json_t *object, const char *name, struct slice *ret_text)
{
	const json_t *value = jmap_member(object, name);
	*ret_text = value ? json_slice(value) : SLICE_NONE;
	if (value && !json_is_string(value))
		return jmap_fail_property(call, name, "%s must be a string", name);
	return NULL;
}

json_t *jmap_text_or_null(struct slice text)
{
	return text.len ? jmap_text(text) : json_null();
}
