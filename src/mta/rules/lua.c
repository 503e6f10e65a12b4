/* The condition and the action `lua`. An action's result is parsed as a rule's `then`. */

#include "base/json_text.h"
#include "mta/rules/lua_message.h"
#include "users/auth/login_policy.h"

#define TEXT_MAX KIB(256)
#define FIELDS_MAX 1000

static struct error *parse_function(struct rule_parser *p, const yaml_node_t *node,
	enum extension_kind kind, const void **ret_name)
{
	*ret_name = extension_find(kind, node_text(node));
	return *ret_name ? NULL
			 : parse_fail(p, node,
				   "no script in extensions.scripts registers \"" SLICE_FMT "\"",
				   SLICE_ARG(node_text(node)));
}

static json_t *headers_json(struct rule_run *run, struct arena *scratch)
{
	const struct view_header *header = view_header(&run->view);
	json_t *all = json_object();
	for (size_t i = 0; i < MIN_OF(header->count, FIELDS_MAX); i++) {
		char *name = arena_cstr(scratch, header->fields[i].name);
		for (char *at = name; *at; at++)
			*at = ascii_lower(*at);
		if (!json_object_get(all, name))
			json_object_set_new_nocheck(all, name, json_array());
		json_array_append_new(json_object_get(all, name),
			extension_string(view_text(&run->view, &header->fields[i])));
	}
	return all;
}

/* This runs for every recipient, so only what the view caches may stay in the run's arena. */
static void add_content(struct rule_run *run, json_t *mail)
{
	AUTO_OP(scratch, "lua");
	struct buf text = buf_in(&scratch.arena);
	json_t *attachments = json_array();
	struct view_part *parts;
	size_t count = view_parts(&run->view, &parts);
	for (struct view_part *part = parts; part < parts + count; part++) {
		const struct arena_mark mark = arena_mark(run->view.arena);
		const struct slice name = view_part_file_name(&run->view, part);
		if (name.len)
			json_array_append_new(attachments, extension_string(name));
		arena_release(run->view.arena, mark);

		if (!name.len && text.len < TEXT_MAX)
			buf_append(&text, slice_range(view_part_text(&run->view, part), 0,
						  TEXT_MAX - text.len));
	}
	json_object_set_new(mail, "headers", headers_json(run, &scratch.arena));
	json_object_set_new(mail, "text", extension_string(buf_as_slice(&text)));
	json_object_set_new(mail, "attachments", attachments);
}

static json_t *mail_json(struct rule_run *run)
{
	const struct rule_facts *facts = run->facts;
	const struct rule_client *client = &facts->client;
	json_t *mail = json_pack("{s:s, s:o, s:o, s:o, s:o, s:b, s:b, s:o, s:o, s:I, s:b}", "stage",
		rule_stage_names[run->stage], "listener", extension_string(client->listener),
		"client", extension_string(client->address), "helo", extension_string(client->helo),
		"login", extension_string(client->login), "tls", client->is_tls, "trusted",
		client->is_trusted, "sender", extension_string(facts->sender), "recipient",
		extension_string(run->recipient ? run_recipient(run).text : SLICE_NONE), "size",
		(json_int_t)facts->size, "dry_run", facts->is_dry_run);
	if (facts->is_spam_tested)
		json_object_set_new(mail, "spam_score", json_real(facts->spam_score));
	if (run->stage == STAGE_DATA && smime_config.ca_file)
		json_object_set_new(
			mail, "smime", json_string(smime_result_names[facts->smime.result]));
	if (facts->smime.result == SMIME_PASS)
		json_object_set_new(mail, "smime_subject", extension_string(facts->smime.detail));
	if (run->stage >= STAGE_DATA)
		add_content(run, mail);
	return mail;
}

static struct error *add_login(struct rule_run *run, json_t *facts)
{
	const struct login_facts *login = run->facts->login;
	json_t *groups = json_array();
	json_object_set_new(facts, "protocol", json_string(login_protocol_names[login->protocol]));
	json_object_set_new(
		facts, "credential", json_string(credential_kind_names[login->actor->kind]));
	json_object_set_new(facts, "actor", extension_string(login->actor->address));
	json_object_set_new(facts, "groups", groups);
	for (size_t i = 0; i < run->set->group_count; i++) {
		bool is_member;
		TRY(run_is_member(run, run->set->groups[i], &is_member));
		if (is_member)
			json_array_append_new(groups, extension_string(run->set->groups[i]));
	}
	return NULL;
}

static void add_findings(struct rule_run *run, json_t *facts)
{
	const struct rule_result *result = run->recipient ? run->recipient->result : NULL;
	json_t *tags = json_array();
	for (const struct rule_tag *tag = run->tags; tag; tag = tag->next)
		json_array_append_new(tags, extension_string(tag->name));
	json_object_set_new(facts, "tags", tags);
	if (!result)
		return;
	json_object_set_new(facts, "result", json_string(rule_outcome_names[result->outcome]));
	json_object_set_new(facts, "status", extension_string(result->status));
	json_object_set_new(facts, "reply", extension_string(result->reply));
	json_object_set_new(facts, "peer", extension_string(result->peer));
}

/* `decision` is NULL for a condition. */
static struct error *call(
	struct rule_run *run, struct rule_decision *decision, const char *name, json_t **ret_result)
{
	struct rule_message message = rule_message_of(run, decision);
	json_auto_t *facts = mail_json(run);
	add_findings(run, facts);
	if (run->stage == STAGE_LOGIN)
		TRY(add_login(run, facts));
	TRY(extension_call_about(run->op, decision ? EXTENSION_ACTION : EXTENSION_CONDITION, name,
		json_incref(facts), run->stage >= STAGE_DATA ? &message.base : NULL, ret_result));
	if (decision)
		rule_message_finish(&message, decision);
	return NULL;
}

static struct error *parse_condition(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	return parse_function(p, node, EXTENSION_CONDITION, &condition->data);
}

static struct error *test(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	json_t *result;
	TRY(call(run, NULL, condition->data, &result));
	*ret_holds = json_is_true(result);
	return NULL;
}

/* What a text of an action may contain. */
enum text_freedom { ONE_LINE, LINES, VERBATIM };

/* The text may come from a mail, so it must not be able to name a variable or to break a line. */
static int add_scalar(struct arena *arena, yaml_document_t *document, struct slice text,
	enum text_freedom freedom)
{
	struct buf safe = buf_in(arena);
	for (size_t i = 0; i < text.len; i++) {
		char c = AT(text, i);
		bool is_control = ((unsigned char)c < ' ' && !(c == '\n' && freedom != ONE_LINE)) ||
				  c == 0x7f;
		buf_append_char(&safe, is_control ? ' ' : c);
		if (freedom != VERBATIM && slice_starts_with(slice_from(text, i), SLICE("${")))
			buf_append_char(&safe, ' ');
	}
	return yaml_document_add_scalar(document, NULL,
		(const yaml_char_t *)arena_cstr(arena, buf_as_slice(&safe)), (int)safe.len,
		YAML_PLAIN_SCALAR_STYLE);
}

/* Variables are not expanded in a footer, so its text needs no escaping. */
static enum text_freedom freedom_below(const char *key, enum text_freedom outer)
{
	if (outer == VERBATIM || strcmp(key, "footer") == 0)
		return VERBATIM;
	return strcmp(key, "text") == 0 ? LINES : ONE_LINE;
}

/* Returns the node's index, or 0. `true` stands for an action without a value. */
static int add_node(
	struct arena *arena, yaml_document_t *document, json_t *value, enum text_freedom freedom)
{
	const char *key;
	json_t *member;
	if (json_is_string(value) || json_is_true(value))
		return add_scalar(arena, document, json_slice(value), freedom);
	if (json_is_number(value))
		return add_scalar(arena, document,
			slice_printf(arena, "%.15g", json_number_value(value)), ONE_LINE);
	int node = json_is_array(value)
			   ? yaml_document_add_sequence(document, NULL, YAML_ANY_SEQUENCE_STYLE)
		   : json_is_object(value)
			   ? yaml_document_add_mapping(document, NULL, YAML_ANY_MAPPING_STYLE)
			   : 0;
	for (size_t i = 0; node && i < json_array_size(value); i++) {
		int item = add_node(arena, document, json_array_get(value, i), freedom);
		if (!item || !yaml_document_append_sequence_item(document, node, item))
			return 0;
	}
	json_object_foreach(value, key, member)
	{
		int name = add_scalar(arena, document, slice_from_cstr(key), ONE_LINE);
		int item = add_node(arena, document, member, freedom_below(key, freedom));
		if (!node || !name || !item ||
			!yaml_document_append_mapping_pair(document, node, name, item))
			return 0;
	}
	return node;
}

static struct error *parse_result(struct rule_run *run, json_t *result, struct rule *rule)
{
	struct op *op = run->op;
	struct rule_set set = {0};
	yaml_document_t document;
	struct rule_parser parser = {.op = op,
		.arena = &op->arena,
		.document = &document,
		.environment = &run->rules->environment,
		.set = &set,
		.rule = rule};
	/* A Lua table has no order, so it cannot hold several actions. */
	if (json_object_size(result) > 1)
		return op_fail(op, ERR_INVALID, "several actions must be a list of tables");
	if (!yaml_document_initialize(&document, NULL, NULL, NULL, 1, 1))
		return op_fail(op, ERR_INTERNAL, "out of memory");
	int root = add_node(&op->arena, &document, result, ONE_LINE);
	struct error *err = root ? parse_actions(&parser, yaml_document_get_node(&document, root))
				 : op_fail(op, ERR_INVALID, "an action's value cannot be false");
	yaml_document_delete(&document);
	return err;
}

static struct error *parse_call(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	return parse_function(p, node, EXTENSION_ACTION, &action->data);
}

static struct error *apply(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	struct rule rule = {.name = run->rule->name, .stage = run->stage};
	json_t *result;
	TRY(call(run, decision, action->data, &result));
	bool is_empty = json_is_null(result) || (json_is_array(result) && !json_array_size(result));
	struct error *err = is_empty ? NULL : parse_result(run, result, &rule);
	json_decref(result);
	if (err)
		return op_fail(run->op, ERR_INTERNAL, "the result of %s: %s",
			(const char *)action->data, err->message);
	for (size_t i = 0; i < rule.action_count && !decision->rule; i++) {
		const struct action_kind *kind = rule.actions[i].kind;
		if (kind == lua_actions)
			return op_fail(
				run->op, ERR_INTERNAL, "a Lua action cannot return the action lua");
		if (run->facts->is_released && kind->flags & ACTION_STORES)
			continue;
		TRY(kind->apply(run, &rule.actions[i], decision));
		if (kind->flags & ACTION_IS_FINAL || decision->verdict != VERDICT_ACCEPT)
			decision->rule = rule.name;
	}
	return NULL;
}

const struct condition_kind lua_conditions[] = {
	{"lua", AT_ALL, CONDITION_WAITS | CONDITION_RECIPIENT, parse_condition, test}, {0}};
const struct action_kind lua_actions[] = {
	{"lua", AT_ALL | AT_RESULT, ACTION_WAITS, parse_call, apply}, {0}};
