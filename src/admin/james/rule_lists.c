/* James's routes for drop lists and DLP rules. */

#include "admin/james/call.h"

/* ---- Drop lists ---- */

/* In the paths of both APIs, the list's owner, if any, comes before the sender. */
static const char *list_path(const struct james_call *call)
{
	if (strstr(call->route->path, "/user/"))
		return "users/*/drop-list";
	return strstr(call->route->path, "/domain/") ? "domains/*/drop-list" : "drop-list";
}

static struct error *list_senders(struct james_call *call)
{
	struct james_list list = {V1("GET", list_path(call), {call->names[0]}), "senders"};
	bool wants_domains = james_parameter_is(call, "deniedEntityType", "domain");
	bool wants_addresses = james_parameter_is(call, "deniedEntityType", "address");
	if (james_parameter(call, "deniedEntityType").len && !wants_domains && !wants_addresses &&
		!james_parameter_is(call, "deniedEntityType", "null"))
		return james_fail(call, 400, "\"deniedEntityType\" must be domain or address");
	call->answer = json_array();
	while (james_next(call, &list))
		if (james_text_is(list.item, "type", "domain") ? !wants_addresses : !wants_domains)
			json_array_append(call->answer, json_object_get(list.item, "sender"));
	return list.err;
}

static struct error *find_sender(struct james_call *call)
{
	struct james_list list = {V1("GET", list_path(call), {call->names[0]}), "senders"};
	struct slice sender = call->names[1].len ? call->names[1] : call->names[0];
	while (james_next(call, &list))
		if (slice_equal_nocase(james_text(list.item, "sender"), sender))
			return NULL;
	TRY(list.err);
	return james_fail(call, 404, "the sender is not in the drop list");
}

static struct error *change_sender(struct james_call *call)
{
	const char *method = call->route->method;
	const char *path = arena_printf(&call->op->arena, "%s/*", list_path(call));
	struct error *err =
		james_v1(call, V1(method, path, {call->names[0], call->names[1]}), NULL);
	return strcmp(method, "DELETE") == 0 ? james_allow(call, 404, err) : err;
}

/* ---- DLP ---- */

#define PATTERNS(call) \
	((struct james_list){V1("GET", "domains/*/dlp", {(call)->names[0]}), "patterns"})

static const struct {
	const char *james, *ours;
} rule_fields[] = {{"expression", "expression"}, {"explanation", "explanation"},
	{"targetsSender", "sender"}, {"targetsRecipients", "recipients"},
	{"targetsContent", "content"}};

static json_t *rule_json(const json_t *pattern)
{
	json_t *rule = json_pack("{s:O}", "id", json_object_get(pattern, "name"));
	for (size_t i = 0; i < ARRAY_SIZE(rule_fields); i++)
		json_object_set(
			rule, rule_fields[i].james, json_object_get(pattern, rule_fields[i].ours));
	return rule;
}

static struct error *list_rules(struct james_call *call)
{
	struct james_list list = PATTERNS(call);
	json_t *rules = json_array();
	call->answer = json_pack("{s:o}", "rules", rules);
	while (james_next(call, &list))
		json_array_append_new(rules, rule_json(list.item));
	return list.err;
}

static struct error *show_rule(struct james_call *call)
{
	struct james_list list = PATTERNS(call);
	while (james_next(call, &list))
		if (slice_equal(james_text(list.item, "name"), call->names[1])) {
			call->answer = rule_json(list.item);
			return NULL;
		}
	TRY(list.err);
	return james_fail(call, 404, "no such DLP rule");
}

/* Removes the rules whose id is not a key of `kept`. */
static struct error *remove_others(struct james_call *call, const json_t *kept)
{
	struct james_list list = PATTERNS(call);
	while (james_next(call, &list)) {
		struct slice name = james_text(list.item, "name");
		if (!json_object_get(kept, name.ptr))
			TRY(james_v1(call, V1("DELETE", "domains/*/dlp/*", {call->names[0], name}),
				NULL));
	}
	return list.err;
}

static struct error *remove_rules(struct james_call *call)
{
	return remove_others(call, NULL);
}

static struct error *store_rule(struct james_call *call, const json_t *rule, json_t *stored)
{
	struct slice id = james_text(rule, "id");
	json_t *body = james_keep(call, json_pack("{s:b}", "content", 0));
	if (!id.len || json_object_get(stored, id.ptr))
		return james_fail(call, 400, "each rule requires an \"id\" of its own");
	for (size_t i = 0; i < ARRAY_SIZE(rule_fields); i++) {
		json_t *value = json_object_get(rule, rule_fields[i].james);
		if (value && !json_is_null(value))
			json_object_set(body, rule_fields[i].ours, value);
	}
	json_object_set_new(stored, id.ptr, json_true());
	return james_v1(
		call, V1("PUT", "domains/*/dlp/*", {call->names[0], id}, .body = body), NULL);
}

/* The old rules are removed last, so that a refused rule does not leave the domain unprotected. */
static struct error *replace_rules(struct james_call *call)
{
	json_t *given, *stored = james_keep(call, json_object());
	TRY(james_body(call, &given));
	const json_t *rules = json_object_get(given, "rules");
	if (!json_is_array(rules))
		return james_fail(call, 400, "\"rules\" must be an array");
	for (size_t i = 0; i < json_array_size(rules); i++)
		TRY(store_rule(call, json_array_get(rules, i), stored));
	return remove_others(call, stored);
}

/* clang-format off */
const struct james_route james_rule_list_routes[] = {
	{"GET", "droplist/global", 200, list_senders, "deniedEntityType"},
	{"HEAD", "droplist/global/*", 200, find_sender},
	{"PUT", "droplist/global/*", 204, change_sender},
	{"DELETE", "droplist/global/*", 204, change_sender},
	{"GET", "droplist/domain/*", 200, list_senders, "deniedEntityType"},
	{"HEAD", "droplist/domain/*/*", 200, find_sender},
	{"PUT", "droplist/domain/*/*", 204, change_sender},
	{"DELETE", "droplist/domain/*/*", 204, change_sender},
	{"GET", "droplist/user/*", 200, list_senders, "deniedEntityType"},
	{"HEAD", "droplist/user/*/*", 200, find_sender},
	{"PUT", "droplist/user/*/*", 204, change_sender},
	{"DELETE", "droplist/user/*/*", 204, change_sender},
	{"GET", "dlp/rules/*", 200, list_rules},
	{"PUT", "dlp/rules/*", 204, replace_rules, NULL, JAMES_EXCLUSIVE},
	{"DELETE", "dlp/rules/*", 204, remove_rules, NULL, JAMES_EXCLUSIVE},
	{"GET", "dlp/rules/*/rules/*", 200, show_rule},
	{0},
};
/* clang-format on */
