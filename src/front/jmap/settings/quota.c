/* Quota (RFC 9425). The state string holds the usage and the limit of both resources, so changes
 * need no journal. */

#include "users/access/quota.h"

#include "front/jmap/settings/capabilities.h"
#include "front/jmap/settings/small_type.h"

enum { OCTETS, COUNT, RESOURCES };

/* The resource names are also the ids of the Quota objects. */
static const char *const resource_names[RESOURCES] = {"octets", "count"};

/* The usage of one resource. Both members are 0 if the resource has no limit, and therefore no
 * Quota object. */
struct usage {
	uint64_t used, limit;
};

static struct error *state_of(
	struct jmap_call *call, const struct usage *usage, const char **ret_state)
{
	const char *prefix;
	TRY(jmap_state_prefix(call, &prefix));
	*ret_state = arena_printf(&call->op->arena, "%s%llu-%llu-%llu-%llu", prefix,
		(unsigned long long)usage[OCTETS].used, (unsigned long long)usage[OCTETS].limit,
		(unsigned long long)usage[COUNT].used, (unsigned long long)usage[COUNT].limit);
	return NULL;
}

static struct error *parse_state(struct jmap_call *call, const char *state, struct usage *ret_usage)
{
	const char *prefix;
	TRY(jmap_state_prefix(call, &prefix));
	struct slice rest = slice_from(slice_from_cstr(state), strlen(prefix)), used, limit;
	bool is_valid = strncmp(state, prefix, strlen(prefix)) == 0;
	for (size_t i = 0; i < RESOURCES; i++)
		is_valid = is_valid && slice_split(&rest, '-', &used) &&
			   slice_split(&rest, '-', &limit) &&
			   slice_parse_u64(used, &ret_usage[i].used) &&
			   slice_parse_u64(limit, &ret_usage[i].limit);
	return is_valid && !rest.ptr ? NULL : jmap_fail_unknown_state(call);
}

static struct error *read_usage(struct jmap_call *call, struct usage *ret_usage)
{
	struct access_quota_root root;
	struct quota quota;
	TRY(access_find_quota_root(call->op, call->user->who, SLICE(""), &root));
	TRY(access_quota(call->op, call->user->who, &root, &quota));
	ret_usage[OCTETS] =
		(struct usage){quota.limit_bytes ? quota.used_bytes : 0, quota.limit_bytes};
	ret_usage[COUNT] =
		(struct usage){quota.limit_count ? quota.used_count : 0, quota.limit_count};
	return NULL;
}

/* Both Quota objects concern only Emails, so they are visible only to a request that uses the mail
 * capability (RFC 9425 4.1). */
static bool is_visible(const struct jmap_call *call)
{
	return jmap_is_using(call, "urn:ietf:params:jmap:mail");
}

static struct error *list(struct jmap_call *call, struct jmap_listing *listing)
{
	struct usage usage[RESOURCES];
	TRY(read_usage(call, usage));
	for (size_t i = 0; i < RESOURCES && is_visible(call); i++)
		if (usage[i].limit)
			jmap_add(listing->objects,
				json_pack("{ss ss sI sI ss so s[s] sn sn sn}", "id",
					resource_names[i], "resourceType", resource_names[i],
					"used",
					(json_int_t)MIN_OF(usage[i].used, (uint64_t)JMAP_INT_MAX),
					"hardLimit",
					(json_int_t)MIN_OF(usage[i].limit, (uint64_t)JMAP_INT_MAX),
					"scope", "account", "name", jmap_text(call->user->address),
					"types", "Email", "warnLimit", "softLimit", "description"));
	return state_of(call, usage, &listing->state);
}

static struct error *find_changes(
	struct jmap_call *call, const struct jmap_listing *listing, struct jmap_changes *changes)
{
	struct usage known[RESOURCES] = {0}, now[RESOURCES] = {0};
	uint64_t count = 0;
	TRY(parse_state(call, changes->old_state, known));
	TRY(parse_state(call, listing->state, now));
	for (size_t i = 0; i < RESOURCES; i++) {
		bool is_same = known[i].limit == now[i].limit &&
			       (!now[i].limit || known[i].used == now[i].used);
		if (!is_same && is_visible(call)) {
			changes->has_more = count++ == changes->max;
			if (changes->has_more)
				break;
			jmap_add(!known[i].limit ? changes->created
				 : now[i].limit  ? changes->updated
						 : changes->destroyed,
				json_string(resource_names[i]));
		}
		known[i] = now[i];
	}
	return state_of(call, known, &changes->new_state);
}

static const struct jmap_condition conditions[] = {
	{"name", "name", JMAP_CONTAINS_TEXT},
	{"scope", "scope", JMAP_IS_STRING},
	{"resourceType", "resourceType", JMAP_IS_STRING},
	{"type", "types", JMAP_HAS_ITEM},
	{0},
};

static const struct jmap_small_type type = {
	.properties =
		"id resourceType used hardLimit scope name types warnLimit softLimit description",
	.sort_properties = "name used",
	.conditions = conditions,
	.list = list,
	.find_changes = find_changes,
};

static struct error *get(struct jmap_call *call)
{
	return jmap_small_get(call, &type);
}

static struct error *changes(struct jmap_call *call)
{
	struct usage old[RESOURCES] = {0}, new[RESOURCES] = {0};
	TRY(jmap_small_changes(call, &type));
	TRY(parse_state(call, json_string_value(json_object_get(call->result, "oldState")), old));
	TRY(parse_state(call, json_string_value(json_object_get(call->result, "newState")), new));
	bool is_only_usage =
		old[OCTETS].limit == new[OCTETS].limit &&old[COUNT].limit == new[COUNT].limit;
	jmap_put(call->result, "updatedProperties",
		is_only_usage ? json_pack("[s]", "used") : json_null());
	return NULL;
}

static struct error *query(struct jmap_call *call)
{
	return jmap_small_query(call, &type);
}

static struct error *query_changes(struct jmap_call *call)
{
	return jmap_small_query_changes(call, &type);
}

static struct error *add_states(struct jmap_call *call, json_t *states)
{
	struct usage usage[RESOURCES];
	const char *state;
	TRY(read_usage(call, usage));
	TRY(state_of(call, usage, &state));
	jmap_put(states, "Quota", json_string(state));
	return NULL;
}

static const struct jmap_method methods[] = {
	{"Quota/get", get, JMAP_GET_ARGUMENTS},
	{"Quota/changes", changes, JMAP_CHANGES_ARGUMENTS},
	{"Quota/query", query, JMAP_QUERY_ARGUMENTS},
	{"Quota/queryChanges", query_changes, JMAP_QUERY_CHANGES_ARGUMENTS},
	{0},
};

const struct jmap_capability jmap_quota_capability = {
	.uri = "urn:ietf:params:jmap:quota",
	.is_personal = true,
	.methods = methods,
	.add_states = add_states,
};
