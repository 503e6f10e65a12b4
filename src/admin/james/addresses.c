/* James's routes for aliases, groups, forwards and the list of all mappings. */

#include "base/json_text.h"
#include "admin/james/call.h"
#include "admin/james/regex_mapping.h"

#define ALIASES ((struct james_list){V1("GET", "aliases"), "aliases"})
#define FORWARDS ((struct james_list){V1("GET", "forwards"), "forwards"})

static bool is_group(const json_t *alias)
{
	return json_is_true(json_object_get(alias, "group"));
}

/* Returns the address's index in the list, or the list's size if the address is absent. */
static size_t find_target(const json_t *targets, struct slice address)
{
	size_t at = 0;
	while (at < json_array_size(targets) &&
		!slice_equal_nocase(json_slice(json_array_get(targets, at)), address))
		at++;
	return at;
}

/* ---- Aliases and groups ---- */

static struct error *list_alias_targets(struct james_call *call)
{
	struct james_list list = ALIASES;
	json_t *seen = james_keep(call, json_object());
	while (james_next(call, &list)) {
		const json_t *targets = json_object_get(list.item, "targets");
		for (size_t i = 0; !is_group(list.item) && i < json_array_size(targets); i++)
			json_object_set_new(
				seen, json_string_value(json_array_get(targets, i)), json_true());
	}
	call->answer = james_sorted_keys(&call->op->arena, seen);
	return list.err;
}

/* Answers with the addresses of the list's entries whose targets include call->names[0]. */
static struct error *answer_sources(
	struct james_call *call, struct james_list list, bool wants_groups, const char *as)
{
	call->answer = json_array();
	while (james_next(call, &list)) {
		const json_t *targets = json_object_get(list.item, "targets");
		json_t *source = json_object_get(list.item, "address");
		if (is_group(list.item) == wants_groups &&
			find_target(targets, call->names[0]) < json_array_size(targets))
			json_array_append_new(call->answer,
				as ? json_pack("{s:O}", as, source) : json_incref(source));
	}
	return list.err;
}

static struct error *list_alias_sources(struct james_call *call)
{
	return answer_sources(call, ALIASES, false, "source");
}

static struct error *add(
	struct james_call *call, const char *path, struct slice source, struct slice target)
{
	return james_restate(
		call, 404, 400, james_v1(call, V1("PUT", path, {source, target}), NULL));
}

static struct error *take(struct james_call *call, struct slice source, struct slice target)
{
	return james_allow(call, 404,
		james_v1(call, V1("DELETE", "aliases/*/targets/*", {source, target}), NULL));
}

static struct error *add_alias(struct james_call *call)
{
	return add(call, "aliases/*/recipients/*", call->names[1], call->names[0]);
}

static struct error *remove_alias(struct james_call *call)
{
	return take(call, call->names[1], call->names[0]);
}

static struct error *add_mapping(struct james_call *call)
{
	return add(call, "aliases/*/recipients/*", call->names[0], call->names[1]);
}

static struct error *add_member(struct james_call *call)
{
	return add(call, "aliases/*/targets/*", call->names[0], call->names[1]);
}

static struct error *remove_member(struct james_call *call)
{
	return take(call, call->names[0], call->names[1]);
}

static struct error *list_groups(struct james_call *call)
{
	struct james_list list = ALIASES;
	call->answer = json_array();
	while (james_next(call, &list))
		if (is_group(list.item))
			json_array_append(call->answer, json_object_get(list.item, "address"));
	return list.err;
}

static struct error *list_members(struct james_call *call)
{
	json_t *alias;
	TRY(james_v1(call, V1("GET", "aliases/*", {call->names[0]}), &alias));
	call->answer = json_incref(json_object_get(alias, "targets"));
	return NULL;
}

/* ---- Forwards ---- */

static struct error *list_forwards(struct james_call *call)
{
	return james_answer_fields(call, FORWARDS, "address", NULL);
}

static struct error *show_forward(struct james_call *call)
{
	json_t *forward;
	TRY(james_v1(call, V1("GET", "users/*/forward", {call->names[0]}), &forward));
	const json_t *targets = json_object_get(forward, "targets");
	call->answer = json_array();
	for (size_t i = 0; i < json_array_size(targets); i++)
		json_array_append_new(call->answer,
			json_pack("{s:O}", "mailAddress", json_array_get(targets, i)));
	return NULL;
}

/* *ret_entry is NULL if the entry does not exist. */
static struct error *read_entry(struct james_call *call, const char *path, json_t **ret_entry)
{
	return james_allow(call, 404, james_v1(call, V1("GET", path, {call->names[0]}), ret_entry));
}

static struct error *change_forward(struct james_call *call)
{
	bool adds = strcmp(call->route->method, "PUT") == 0;
	json_t *forward;
	TRY(read_entry(call, "users/*/forward", &forward));
	/* A rename leaves a forward in James but an alias here, so removing a forward may have to
	 * remove an alias. */
	if (!adds && !forward) {
		json_t *alias;
		TRY(read_entry(call, "aliases/*", &alias));
		return alias && !is_group(alias) ? remove_member(call) : NULL;
	}

	json_t *targets =
		forward ? json_object_get(forward, "targets") : james_keep(call, json_array());
	size_t at = find_target(targets, call->names[1]);
	if (adds == (at < json_array_size(targets)))
		return NULL;
	if (adds)
		json_array_append_new(targets, admin_json_text(call->names[1]));
	else
		json_array_remove(targets, at);
	if (!json_array_size(targets))
		return james_v1(call, V1("DELETE", "users/*/forward", {call->names[0]}), NULL);
	return james_v1(call,
		V1("PUT", "users/*/forward", {call->names[0]},
			BODY(call, "{s:O}", "targets", targets)),
		NULL);
}

/* ---- Mappings ---- */

static json_t *mappings_json(const json_t *entry, const char *type)
{
	const json_t *targets = json_object_get(entry, "targets");
	json_t *list = json_array();
	for (size_t i = 0; i < json_array_size(targets); i++)
		json_array_append_new(
			list, json_pack("{s:s, s:O}", "type", is_group(entry) ? "Group" : type,
				      "mapping", json_array_get(targets, i)));
	return list;
}

static struct error *add_mappings(struct james_call *call, struct james_list list, const char *type)
{
	while (james_next(call, &list))
		json_object_set_new(call->answer, james_text(list.item, "address").ptr,
			mappings_json(list.item, type));
	return list.err;
}

static struct error *list_mappings(struct james_call *call)
{
	json_t *domains, *target;
	const char *source;
	call->answer = json_object();
	TRY(add_mappings(call, ALIASES, "Alias"));
	TRY(add_mappings(call, FORWARDS, "Forward"));
	TRY(james_domain_aliases(call, &domains));
	json_object_foreach(domains, source, target)
	{
		json_object_set_new(call->answer, source,
			json_pack("[{s:s, s:O}]", "type", "Domain", "mapping", target));
	}
	return NULL;
}

static struct error *show_mappings(struct james_call *call)
{
	json_t *forward, *alias;
	TRY(read_entry(call, "users/*/forward", &forward));
	TRY(read_entry(call, "aliases/*", &alias));
	call->answer = forward ? mappings_json(forward, "Forward") : mappings_json(alias, "Alias");
	return NULL;
}

static bool has_type(const struct james_call *call, const char *type)
{
	return slice_equal_nocase(james_parameter(call, "type"), slice_from_cstr(type));
}

static struct error *list_sources(struct james_call *call)
{
	if (has_type(call, "forward"))
		return answer_sources(call, FORWARDS, false, NULL);
	if (has_type(call, "group"))
		return answer_sources(call, ALIASES, true, NULL);
	if (has_type(call, "alias") || has_type(call, "address"))
		return answer_sources(call, ALIASES, false, NULL);
	return james_fail(call, 400, "\"type\" must be alias, address, group or forward");
}

static struct error *remove_sources(struct james_call *call)
{
	TRY(list_sources(call));
	const json_t *sources = james_keep(call, call->answer);
	call->answer = NULL;

	call->names[1] = call->names[0];
	for (size_t i = 0; i < json_array_size(sources); i++) {
		call->names[0] = json_slice(json_array_get(sources, i));
		TRY(has_type(call, "forward") ? change_forward(call) : remove_member(call));
	}
	return NULL;
}

static struct error *change_regex(struct james_call *call)
{
	struct james_pattern ours;
	TRY(james_parse_regex_mapping(call->op, call->names[0], call->names[1], &ours));
	if (strcmp(call->route->method, "DELETE") == 0)
		return james_allow(call, 404,
			james_v1(call,
				V1("DELETE", "domains/*/patterns", {ours.domain},
					{{"pattern", ours.pattern}}),
				NULL));
	if (!slice_starts_with(call->names[0], SLICE("*@"))) {
		json_t *user;
		TRY(read_entry(call, "users/*", &user));
		if (user)
			return james_fail(
				call, 409, "patterns do not apply to a user; set a forward");
	}
	const struct james_v1 *v1 = V1("PUT", "domains/*/patterns", {ours.domain},
		BODY(call, "{s:o, s:o}", "pattern", admin_json_text(ours.pattern), "target",
			admin_json_text(ours.target)));
	return james_restate(call, 404, 400, james_v1(call, v1, NULL));
}

/* clang-format off */
const struct james_route james_address_routes[] = {
	{"GET", "address/aliases", 200, list_alias_targets},
	{"GET", "address/aliases/*", 200, list_alias_sources},
	{"PUT", "address/aliases/*/sources/*", 204, add_alias},
	{"DELETE", "address/aliases/*/sources/*", 204, remove_alias},
	{"GET", "address/groups", 200, list_groups},
	{"GET", "address/groups/*", 200, list_members, NULL, JAMES_ARGUMENT},
	{"PUT", "address/groups/*/*", 204, add_member},
	{"DELETE", "address/groups/*/*", 204, remove_member},
	{"GET", "address/forwards", 200, list_forwards},
	{"GET", "address/forwards/*", 200, show_forward, NULL, JAMES_ARGUMENT},
	{"PUT", "address/forwards/*/targets/*", 204, change_forward, NULL, JAMES_ARGUMENT | JAMES_EXCLUSIVE},
	{"DELETE", "address/forwards/*/targets/*", 204, change_forward, NULL, JAMES_EXCLUSIVE},
	{"GET", "mappings", 200, list_mappings},
	{"GET", "mappings/user/*", 200, show_mappings},
	{"GET", "mappings/sources/*", 200, list_sources, "type"},
	{"DELETE", "mappings/sources/*", 204, remove_sources, "type", JAMES_EXCLUSIVE},
	{"POST", "mappings/regex/*/targets/*", 204, change_regex},
	{"DELETE", "mappings/regex/*/targets/*", 204, change_regex},
	{"POST", "mappings/address/*/targets/*", 204, add_mapping},
	{"DELETE", "mappings/address/*/targets/*", 204, remove_member},
	{0},
};
/* clang-format on */
