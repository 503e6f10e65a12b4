/* VacationResponse (RFC 8621 section 8): the out-of-office reply of the admin API. */

#include "base/clock.h"
#include "users/scripts/out_of_office.h"
#include "users/scripts/script_edits.h"
#include "front/jmap/core/set.h"
#include "front/jmap/settings/capabilities.h"
#include "front/jmap/settings/small_type.h"

#define WRITABLE "isEnabled fromDate toDate subject textBody htmlBody"

static json_t *date_or_null(uint64_t time_us)
{
	return time_us ? jmap_utc_date((int64_t)(time_us / US_PER_S)) : json_null();
}

static json_t *object_of(const struct out_of_office *away)
{
	return json_pack("{ss sb so so so so so}", "id", "singleton", "isEnabled", away->is_enabled,
		"fromDate", date_or_null(away->from_us), "toDate", date_or_null(away->to_us),
		"subject", jmap_text_or_null(away->subject), "textBody",
		jmap_text_or_null(away->text), "htmlBody", jmap_text_or_null(away->html));
}

static struct error *list(struct jmap_call *call, struct jmap_listing *listing)
{
	struct script_set set;
	TRY(scripts_read(call->op, call->service->store, call->account, &set));
	jmap_add(listing->objects, object_of(&set.out_of_office));
	listing->version = set.version;
	return NULL;
}

static struct error *get(struct jmap_call *call)
{
	static const struct jmap_small_type type = {.properties = "id " WRITABLE, .list = list};
	return jmap_small_get(call, &type);
}

/* 0 means no date, so a time at or before the epoch is stored as the first microsecond. */
static struct error *read_date(
	struct jmap_call *call, const json_t *object, const char *name, uint64_t *ret_us)
{
	const json_t *value = jmap_member(object, name);
	int64_t seconds = 0;
	if (value && !jmap_date_parse(value, &seconds, NULL))
		return jmap_fail_property(call, name, "%s must be a UTCDate", name);
	*ret_us = seconds > 0 ? (uint64_t)seconds * US_PER_S : value != NULL;
	return NULL;
}

static struct error *read_text(struct jmap_call *call, const json_t *object, const char *name,
	size_t max, struct slice *ret_text)
{
	TRY(jmap_property_text(call, object, name, ret_text));
	if (ret_text->len > max)
		return jmap_fail_property(call, name, "%s can have at most %zu octets", name, max);
	return NULL;
}

static struct error *read_object(
	struct jmap_call *call, const json_t *object, struct out_of_office *away)
{
	const json_t *is_enabled = jmap_member(object, "isEnabled");
	if (!json_is_boolean(is_enabled))
		return jmap_fail_property(call, "isEnabled", "isEnabled must be true or false");
	away->is_enabled = json_is_true(is_enabled);
	TRY(read_date(call, object, "fromDate", &away->from_us));
	TRY(read_date(call, object, "toDate", &away->to_us));
	if (away->to_us && away->to_us <= away->from_us)
		return jmap_fail_property(call, "toDate", "toDate must be after fromDate");
	TRY(read_text(call, object, "subject", OUT_OF_OFFICE_SUBJECT_MAX, &away->subject));
	TRY(read_text(call, object, "textBody", OUT_OF_OFFICE_BODY_MAX, &away->text));
	return read_text(call, object, "htmlBody", OUT_OF_OFFICE_BODY_MAX, &away->html);
}

struct patching {
	struct jmap_call *call;
	json_t *patch;
};

static struct error *apply_patch(struct out_of_office *away, void *context)
{
	const struct patching *patching = context;
	struct jmap_call *call = patching->call;
	json_t *before = jmap_keep(call, object_of(away)), *after;
	TRY(jmap_patch(call, before, patching->patch, &after));
	TRY(jmap_check_writable(call, before, after, WRITABLE));
	return read_object(call, after, away);
}

static struct error *check_id(struct jmap_call *call, const char *id)
{
	return strcmp(id, "singleton") == 0
		       ? NULL
		       : jmap_fail(call, "notFound", "The only id is singleton");
}

static struct error *update(
	struct jmap_call *call, void *context, const char *id, json_t *patch, json_t *report)
{
	struct patching patching = {call, patch};
	struct script_edit edit = {.kind = SCRIPT_EDIT_OUT_OF_OFFICE,
		.edit_out_of_office = apply_patch,
		.context = &patching};
	TRY(check_id(call, id));
	return scripts_edit(call->op, call->service->store, call->account, &edit);
}

static struct error *create(struct jmap_call *call, void *context, json_t *object, json_t *report)
{
	return jmap_fail(call, "singleton", "There is exactly one VacationResponse");
}

static struct error *destroy(struct jmap_call *call, void *context, const char *id)
{
	TRY(check_id(call, id));
	return create(call, context, NULL, NULL);
}

static struct error *state(struct jmap_call *call, void *context, const char **ret_state)
{
	return jmap_document_state(call, SCRIPT_SET_DOCUMENT, ret_state);
}

static struct error *set(struct jmap_call *call)
{
	static const struct jmap_setter setter = {
		.state = state, .create = create, .update = update, .destroy = destroy};
	return jmap_set(call, &setter, NULL);
}

static struct error *add_states(struct jmap_call *call, json_t *states)
{
	return jmap_add_document_state(call, SCRIPT_SET_DOCUMENT, "VacationResponse", states);
}

static const struct jmap_method methods[] = {
	{"VacationResponse/get", get, JMAP_GET_ARGUMENTS},
	{"VacationResponse/set", set, JMAP_SET_ARGUMENTS},
	{0},
};

const struct jmap_capability jmap_vacation_capability = {
	.uri = "urn:ietf:params:jmap:vacationresponse",
	.is_personal = true,
	.methods = methods,
	.add_states = add_states,
};
