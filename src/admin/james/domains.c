/* James's routes for domains, domain aliases and domain mappings. */

#include "admin/james/call.h"

#include "base/json_text.h"

static struct error *list_domains(struct james_call *call)
{
	return james_answer_fields(
		call, (struct james_list){V1("GET", "domains"), "domains"}, "name", NULL);
}

static struct error *find_domain(struct james_call *call)
{
	return james_v1(call, V1("GET", "domains/*", {call->names[0]}), NULL);
}

static struct error *add_domain(struct james_call *call)
{
	json_t *name = admin_json_text(call->names[0]);
	return james_allow(call, 409,
		james_v1(call, V1("POST", "domains", BODY(call, "{s:o}", "name", name)), NULL));
}

static struct error *remove_domain(struct james_call *call)
{
	return james_allow(
		call, 404, james_v1(call, V1("DELETE", "domains/*", {call->names[0]}), NULL));
}

static struct error *list_users(struct james_call *call)
{
	const struct james_v1 *v1 = V1("GET", "users", .query = {{"domain", call->names[0]}});
	TRY(find_domain(call));
	return james_answer_fields(call, (struct james_list){v1, "users"}, "address", NULL);
}

/* *ret_target is NULL if the domain is no alias. */
static struct error *find_target(struct james_call *call, struct slice domain, json_t **ret_target)
{
	json_t *reply;
	TRY(james_allow(call, 404, james_v1(call, V1("GET", "domains/*/alias", {domain}), &reply)));
	*ret_target = json_object_get(reply, "target");
	return NULL;
}

struct error *james_domain_aliases(struct james_call *call, json_t **ret_aliases)
{
	struct james_list domains = {V1("GET", "domains"), "domains"};
	*ret_aliases = james_keep(call, json_object());
	while (james_next(call, &domains)) {
		struct slice name = james_text(domains.item, "name");
		json_t *target;
		TRY(find_target(call, name, &target));
		if (target)
			json_object_set(*ret_aliases, name.ptr, target);
	}
	return domains.err;
}

static struct error *list_aliases(struct james_call *call)
{
	json_t *domain, *aliases, *target;
	const char *source;
	TRY(james_v1(call, V1("GET", "domains/*", {call->names[0]}), &domain));
	TRY(james_domain_aliases(call, &aliases));
	call->answer = json_array();
	json_object_foreach(aliases, source, target)
	{
		if (json_equal(target, json_object_get(domain, "name")))
			json_array_append_new(call->answer, json_pack("{s:s}", "source", source));
	}
	return NULL;
}

/* An existing target is not replaced, because James would keep both targets. */
static struct error *set_alias(struct james_call *call, struct slice source, struct slice target)
{
	json_t *present;
	TRY(find_target(call, source, &present));
	if (present && !slice_equal_nocase(json_slice(present), target))
		return james_fail(call, 409, "the domain is already an alias of %s",
			json_string_value(present));
	return james_v1(call,
		V1("PUT", "domains/*/alias", {source},
			BODY(call, "{s:o}", "target", admin_json_text(target))),
		NULL);
}

static struct error *end_alias(struct james_call *call, struct slice source, struct slice target)
{
	json_t *present;
	if (!target.len)
		return james_fail(call, 400, "the body must be the destination domain");
	TRY(james_v1(call, V1("GET", "domains/*", {source}), NULL));
	TRY(find_target(call, source, &present));
	if (!slice_equal_nocase(json_slice(present), target))
		return NULL;
	return james_v1(call, V1("DELETE", "domains/*/alias", {source}), NULL);
}

static struct error *add_alias(struct james_call *call)
{
	return set_alias(call, call->names[1], call->names[0]);
}

static struct error *remove_alias(struct james_call *call)
{
	return end_alias(call, call->names[1], call->names[0]);
}

static struct error *list_mappings(struct james_call *call)
{
	json_t *aliases, *target;
	const char *source;
	TRY(james_domain_aliases(call, &aliases));
	call->answer = json_object();
	json_object_foreach(aliases, source, target)
	{
		json_object_set_new(call->answer, source, json_pack("[O]", target));
	}
	return NULL;
}

static struct error *show_mapping(struct james_call *call)
{
	json_t *reply;
	TRY(james_v1(call, V1("GET", "domains/*/alias", {call->names[0]}), &reply));
	call->answer = json_pack("[O]", json_object_get(reply, "target"));
	return NULL;
}

static struct error *add_mapping(struct james_call *call)
{
	return set_alias(call, call->names[0], james_body_text(call));
}

static struct error *remove_mapping(struct james_call *call)
{
	return end_alias(call, call->names[0], james_body_text(call));
}

/* clang-format off */
const struct james_route james_domain_routes[] = {
	{"GET", "domains", 200, list_domains},
	{"GET", "domains/*", 204, find_domain, NULL, JAMES_ARGUMENT},
	{"PUT", "domains/*", 204, add_domain},
	{"DELETE", "domains/*", 204, remove_domain},
	{"GET", "domains/*/users", 200, list_users, NULL, JAMES_ARGUMENT},
	{"GET", "domains/*/aliases", 200, list_aliases, NULL, JAMES_ARGUMENT},
	{"PUT", "domains/*/aliases/*", 204, add_alias, NULL, JAMES_ARGUMENT | JAMES_EXCLUSIVE},
	{"DELETE", "domains/*/aliases/*", 204, remove_alias, NULL, JAMES_ARGUMENT | JAMES_EXCLUSIVE},
	{"GET", "domainMappings", 200, list_mappings},
	{"GET", "domainMappings/*", 200, show_mapping},
	{"PUT", "domainMappings/*", 204, add_mapping, NULL, JAMES_EXCLUSIVE},
	{"DELETE", "domainMappings/*", 204, remove_mapping, NULL, JAMES_EXCLUSIVE},
	{0},
};
/* clang-format on */
