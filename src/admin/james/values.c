/* Converts values between James's forms and ours. */

#include "admin/james/values.h"

#include <stdlib.h>
#include <time.h>

#include "base/sort.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/quantity.h"
#include "base/rfc3339.h"

#define CRITERIA_MAX 32

struct slice james_text(const json_t *object, const char *name)
{
	return json_member_slice(object, name);
}

bool james_text_is(const json_t *object, const char *name, const char *text)
{
	return slice_equal(james_text(object, name), slice_from_cstr(text));
}

uint64_t james_integer(const json_t *object, const char *name)
{
	return (uint64_t)json_integer_value(json_object_get(object, name));
}

json_t *james_text_or_null(const json_t *object, const char *name)
{
	json_t *value = json_object_get(object, name);
	return json_string_length(value) ? json_incref(value) : json_null();
}

json_t *james_sorted_keys(struct arena *arena, json_t *object)
{
	struct slice *keys = ARENA_ARRAY(arena, struct slice, json_object_size(object) + 1);
	json_t *list = json_array();
	size_t count = 0;
	for (void *at = json_object_iter(object); at; at = json_object_iter_next(object, at))
		keys[count++] = slice_from_cstr(json_object_iter_key(at));
	qsort(keys, count, sizeof(*keys), sort_by_slice);
	for (size_t i = 0; i < count; i++)
		json_array_append_new(list, json_string(keys[i].ptr));
	return list;
}

json_t *james_addresses(struct slice field)
{
	json_t *list = json_array();
	struct slice part;
	while (slice_split(&field, ',', &part)) {
		size_t open = slice_find_char(part, '<');
		if (open < part.len)
			part = slice_range(part, open + 1, slice_find_char(part, '>'));
		part = slice_trim(part);
		if (slice_find_char(part, '@') < part.len)
			json_array_append_new(list, json_stringn(part.ptr, part.len));
	}
	return list;
}

json_t *james_time_json(uint64_t us)
{
	time_t seconds = (time_t)(us / US_PER_S);
	unsigned ms = (unsigned)(us % US_PER_S / 1000);
	struct tm time;
	char text[40];
	if (!us || !gmtime_r(&seconds, &time) ||
		!strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &time))
		return json_null();
	return ms ? json_sprintf("%s.%03uZ", text, ms) : json_sprintf("%sZ", text);
}

struct error *james_parse_time(struct op *op, struct slice text, uint64_t *ret_us)
{
	int64_t seconds;
	if (!rfc3339_parse(text, &seconds) || seconds < 0)
		return op_fail(op, ERR_INVALID,
			"a time must look like 2026-01-31T08:00:00Z, and not be before 1970");
	*ret_us = (uint64_t)seconds * US_PER_S;
	return NULL;
}

json_t *james_limit_json(uint64_t limit)
{
	if (!limit)
		return json_null();
	return json_integer(limit >= JAMES_UNLIMITED ? -1 : (json_int_t)limit);
}

struct error *james_parse_limit(
	struct op *op, const json_t *value, bool is_size, uint64_t *ret_limit)
{
	json_int_t number = json_integer_value(value);
	*ret_limit = number > 0 ? (uint64_t)number : 0;
	if (!value || json_is_null(value))
		return NULL;
	if (number == -1)
		*ret_limit = JAMES_UNLIMITED;
	if (is_size && json_is_string(value))
		TRY(quantity_parse_size(op, json_slice(value), 1, ret_limit));
	if (!*ret_limit)
		return op_fail(
			op, ERR_INVALID, "a quota must be a positive integer, or -1 for unlimited");
	return NULL;
}

struct vault_conditions {
	uint64_t since_us, until_us;
	struct buf terms;
};

static struct error *add_deletion_date(
	struct op *op, const json_t *criterion, struct vault_conditions *conditions)
{
	uint64_t us;
	TRY(james_parse_time(op, james_text(criterion, "value"), &us));
	if (james_text_is(criterion, "operator", "afterOrEquals"))
		conditions->since_us = MAX_OF(conditions->since_us, us);
	else if (!james_text_is(criterion, "operator", "beforeOrEquals"))
		return op_fail(op, ERR_INVALID,
			"the operator of deletionDate must be afterOrEquals or beforeOrEquals");
	else if (!conditions->until_us || us < conditions->until_us)
		conditions->until_us = us + US_PER_S;
	return NULL;
}

static struct error *add_criterion(
	struct op *op, const json_t *criterion, struct vault_conditions *conditions)
{
	static const struct {
		const char *field, *comparison, *term;
	} terms[] = {{"subject", "contains", "subject"},
		{"subject", "containsIgnoreCase", "subject"}, {"sender", "equals", "from"},
		{"recipients", "contains", "to"}};
	struct slice value = james_text(criterion, "value");
	if (!value.len || slice_find_char(value, '\n') < value.len)
		return op_fail(op, ERR_INVALID, "each criterion requires a \"value\" of one line");
	if (james_text_is(criterion, "fieldName", "deletionDate"))
		return add_deletion_date(op, criterion, conditions);
	for (size_t i = 0; i < ARRAY_SIZE(terms); i++)
		if (james_text_is(criterion, "fieldName", terms[i].field) &&
			james_text_is(criterion, "operator", terms[i].comparison)) {
			buf_printf(&conditions->terms, "%s:" SLICE_FMT "\n", terms[i].term,
				SLICE_ARG(value));
			return NULL;
		}
	return op_fail(op, ERR_INVALID,
		"the supported criteria are deletionDate, subject with contains or "
		"containsIgnoreCase, sender with equals, and recipients with contains");
}

static struct slice number_or_none(struct arena *arena, uint64_t number)
{
	return number ? slice_printf(arena, "%llu", (unsigned long long)number) : SLICE_NONE;
}

struct error *james_parse_vault_query(
	struct op *op, const json_t *query, struct james_vault_query *ret_query)
{
	struct vault_conditions conditions = {.terms = buf_in(&op->arena)};
	const json_t *criteria = json_object_get(query, "criteria");
	if (json_object_get(query, "limit"))
		return op_fail(op, ERR_INVALID, "\"limit\" is not supported");
	if (json_object_get(query, "combinator") && !james_text_is(query, "combinator", "and"))
		return op_fail(op, ERR_INVALID, "\"combinator\" must be \"and\"");
	if (!criteria)
		TRY(add_criterion(op, query, &conditions));
	else if (!json_is_array(criteria) || json_array_size(criteria) > CRITERIA_MAX)
		return op_fail(op, ERR_INVALID, "\"criteria\" must be an array of 0 to %d objects",
			CRITERIA_MAX);
	for (size_t i = 0; i < json_array_size(criteria); i++)
		TRY(add_criterion(op, json_array_get(criteria, i), &conditions));
	*ret_query = (struct james_vault_query){number_or_none(&op->arena, conditions.since_us),
		number_or_none(&op->arena, conditions.until_us), buf_as_slice(&conditions.terms)};
	return NULL;
}
