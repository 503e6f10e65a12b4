/* Parses the rules file: a YAML list of rules, each with a name, a stage, conditions and actions.
 */

#include <stdlib.h>

#include "base/yaml_file.h"
#include "mta/rules/rule.h"

#define RULES_MAX 1000
#define RULE_NAME_MAX 40
#define ACTIONS_MAX 32
#define NESTING_MAX 16

static const struct condition_kind *const condition_tables[] = {logic_conditions,
	envelope_conditions, content_conditions, dns_conditions, list_conditions, login_conditions,
	rate_conditions, lua_conditions, mark_conditions, result_conditions, smime_conditions};
static const struct action_kind *const action_tables[] = {verdict_actions, edit_actions,
	greylist_actions, lua_actions, mark_actions, notify_actions, smime_actions};

static const struct condition_kind *find_condition(struct slice name)
{
	for (size_t i = 0; i < ARRAY_SIZE(condition_tables); i++)
		for (const struct condition_kind *kind = condition_tables[i]; kind->name; kind++)
			if (slice_equal(name, slice_from_cstr(kind->name)))
				return kind;
	return NULL;
}

static const struct action_kind *find_action(struct slice name)
{
	for (size_t i = 0; i < ARRAY_SIZE(action_tables); i++)
		for (const struct action_kind *kind = action_tables[i]; kind->name; kind++)
			if (slice_equal(name, slice_from_cstr(kind->name)))
				return kind;
	return NULL;
}

static struct error *check_stage(struct rule_parser *p, const yaml_node_t *key, unsigned stages)
{
	struct buf names = buf_in(&p->op->arena);
	if (stages & AT_STAGE(p->rule->stage))
		return NULL;
	for (int stage = 0; stage < STAGE_COUNT; stage++)
		if (stages & AT_STAGE(stage))
			buf_printf(&names, "%s%s", names.len ? ", " : "", rule_stage_names[stage]);
	return parse_fail(p, key, "not available at the %s stage, only at: " SLICE_FMT,
		rule_stage_names[p->rule->stage], SLICE_ARG(buf_as_slice(&names)));
}

static size_t pair_count(const yaml_node_t *mapping)
{
	return (size_t)(mapping->data.mapping.pairs.top - mapping->data.mapping.pairs.start);
}

static struct error *parse_condition(struct rule_parser *p, const yaml_node_t *key,
	const yaml_node_t *value, struct rule_condition *condition)
{
	const struct condition_kind *kind = find_condition(node_text(key));
	p->key = SLICE_NONE;
	if (!kind)
		return parse_fail(p, key, "unknown condition \"" SLICE_FMT "\"%s",
			SLICE_ARG(node_text(key)),
			find_action(node_text(key)) ? "; actions belong under \"then\"" : "");
	p->key = node_text(key);
	TRY(check_stage(p, key, condition_stages(kind->stages)));
	if (kind->flags & CONDITION_WAITS)
		p->set->waiting_stages |= AT_STAGE(p->rule->stage);
	*condition = (struct rule_condition){
		.kind = kind, .index = p->set->condition_count++, .expected = true};
	return kind->parse(p, value, condition);
}

struct error *parse_conditions(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	if (node->type != YAML_MAPPING_NODE || !pair_count(node))
		return parse_fail(
			p, node, "expected conditions, such as \"sender: a@example.net\"");
	if (++p->depth > NESTING_MAX)
		return parse_fail(p, node, "conditions nest more than %d levels deep", NESTING_MAX);
	size_t count = pair_count(node);
	TRY(parse_charge(p, node, count * sizeof(*condition)));
	*condition = (struct rule_condition){.kind = find_condition(SLICE("all")),
		.expected = true,
		.children = ARENA_ARRAY(p->arena, struct rule_condition, count),
		.child_count = count};
	for (size_t i = 0; i < count; i++) {
		const yaml_node_pair_t *pair = &node->data.mapping.pairs.start[i];
		const yaml_node_t *key = yaml_document_get_node(p->document, pair->key);
		TRY(parse_condition(p, key, yaml_document_get_node(p->document, pair->value),
			&condition->children[i]));
		p->key = node_text(key);
		for (size_t k = 0; k < i; k++)
			if (condition->children[k].kind == condition->children[i].kind)
				return parse_fail(
					p, key, "duplicate key; list the two under \"all\"");
	}
	p->depth--;
	return NULL;
}

static struct error *parse_action(
	struct rule_parser *p, const yaml_node_t *key, const yaml_node_t *value)
{
	struct rule *rule = p->rule;
	const struct action_kind *kind = find_action(node_text(key));
	p->key = SLICE_NONE;
	if (!kind)
		return parse_fail(p, key, "unknown action \"" SLICE_FMT "\"%s",
			SLICE_ARG(node_text(key)),
			find_condition(node_text(key)) ? "; conditions belong under \"if\"" : "");
	p->key = node_text(key);
	TRY(check_stage(p, key, kind->stages));
	if (kind->flags & ACTION_SENDS && !p->environment->sends)
		return parse_fail(p, key, "requires outbound.enabled");
	if (rule->action_count == ACTIONS_MAX)
		return parse_fail(p, key, "a rule can have at most %d actions", ACTIONS_MAX);
	const struct action_kind *last =
		rule->action_count ? rule->actions[rule->action_count - 1].kind : NULL;
	if (last && last->flags & ACTION_IS_FINAL)
		return parse_fail(
			p, key, "would never run, because \"%s\" ends the stage", last->name);
	if (kind->flags & ACTION_WAITS)
		p->set->waiting_stages |= AT_STAGE(rule->stage);
	struct rule_action *action = &rule->actions[rule->action_count++];
	action->kind = kind;
	if (value && value->type == YAML_SCALAR_NODE && !node_text(value).len)
		value = NULL;
	if (!value && !(kind->flags & ACTION_IS_BARE))
		return parse_fail(p, key, "requires a value");
	if (value && !kind->parse)
		return parse_fail(p, value, "takes no value");
	return kind->parse ? kind->parse(p, value, action) : NULL;
}

/* Each item is an action's name, or a mapping from names to values. */
struct error *parse_actions(struct rule_parser *p, const yaml_node_t *node)
{
	p->rule->actions = ARENA_ARRAY(p->arena, struct rule_action, ACTIONS_MAX);
	for (size_t i = 0; i < node_count(node); i++) {
		const yaml_node_t *item = node_item(p, node, i);
		TRY(parse_charge(p, item, 0));
		if (item->type != YAML_MAPPING_NODE) {
			TRY(parse_action(p, item, NULL));
			continue;
		}
		for (const yaml_node_pair_t *pair = item->data.mapping.pairs.start;
			pair < item->data.mapping.pairs.top; pair++)
			TRY(parse_action(p, yaml_document_get_node(p->document, pair->key),
				yaml_document_get_node(p->document, pair->value)));
	}
	return p->rule->action_count ? NULL : parse_fail(p, node, "the rule needs an action");
}

static struct error *parse_name(struct rule_parser *p, const yaml_node_t *node)
{
	struct slice name = node_text(node);
	bool is_valid = name.len && name.len <= RULE_NAME_MAX;
	for (size_t i = 0; i < name.len; i++)
		is_valid &= ascii_is_alpha(AT(name, i)) || ascii_is_digit(AT(name, i)) ||
			    AT(name, i) == '-' || AT(name, i) == '_';
	if (!is_valid)
		return parse_fail(
			p, node, "a name has 1 to %d letters, digits, '-' or '_'", RULE_NAME_MAX);
	p->rule->name = arena_cstr(p->arena, name);
	for (const struct rule *other = p->set->rules; other < p->rule; other++)
		if (strcmp(other->name, p->rule->name) == 0)
			return parse_fail(
				p, node, "the rule in line %zu has the same name", other->line);
	return NULL;
}

static struct error *parse_rule(struct rule_parser *p, const yaml_node_t *node)
{
	enum { NAME, STAGE, IF, THEN, ON_ERROR };
	static const char *const keys[] = {"name", "stage", "if", "then", "on_error", NULL};
	static const char *const on_error[] = {"defer", "skip", NULL};
	const yaml_node_t *values[ARRAY_SIZE(keys)];
	size_t stage, choice = 0;
	p->key = SLICE_NONE;
	p->rate_count = 0;
	p->rule->line = node->start_mark.line + 1;
	TRY(parse_keys(p, node, keys, values));
	for (size_t i = 0; keys[i]; i++)
		if (!values[i] && i != IF && i != ON_ERROR)
			return parse_fail(p, node, "the rule needs the key \"%s\"", keys[i]);
	TRY(parse_name(p, values[NAME]));
	p->key = SLICE("stage");
	TRY(parse_choice(p, values[STAGE], rule_stage_names, &stage));
	if (stage >= STAGE_SEND && !p->environment->sends)
		return parse_fail(p, values[STAGE], "the %s stage requires outbound.enabled",
			rule_stage_names[stage]);
	p->rule->stage = (enum rule_stage)stage;
	p->set->stages |= AT_STAGE(stage);
	p->key = SLICE("on_error");
	if (values[ON_ERROR])
		TRY(parse_choice(p, values[ON_ERROR], on_error, &choice));
	if (values[ON_ERROR] && !choice && stage == STAGE_RESULT)
		return parse_fail(p, values[ON_ERROR], "the result stage has nothing to defer");
	p->rule->is_optional = choice == 1 || stage == STAGE_RESULT;
	p->key = SLICE("if");
	if (values[IF])
		TRY(parse_conditions(p, values[IF], &p->rule->condition));
	p->key = SLICE("then");
	return parse_actions(p, values[THEN]);
}

static struct error *parse_document(struct rule_parser *p, const yaml_node_t *root)
{
	struct rule_set *set = p->set;
	p->key = SLICE_NONE;
	if (root->type != YAML_SEQUENCE_NODE || node_count(root) > RULES_MAX)
		return parse_fail(p, root,
			"the file must be one list of at most %d rules, each starting with \"- \"",
			RULES_MAX);
	set->count = node_count(root);
	set->rules = ARENA_ARRAY(p->arena, struct rule, set->count + 1);
	for (size_t i = 0; i < set->count; i++) {
		p->rule = &set->rules[i];
		TRY(parse_rule(p, node_item(p, root, i)));
	}
	return NULL;
}

static struct error *parse_text(struct op *op, struct slice text,
	const struct rule_environment *environment, struct rule_set *set)
{
	yaml_document_t document;
	TRY(yaml_file_load(op, text, &document));
	struct rule_parser p = {.op = op,
		.arena = &set->arena,
		.document = &document,
		.environment = environment,
		.set = set};
	const yaml_node_t *root = yaml_document_get_root_node(&document);
	struct error *err = root ? parse_document(&p, root) : NULL;
	yaml_document_delete(&document);
	return err;
}

struct error *rule_set_prepend(struct op *op, struct slice text,
	const struct rule_environment *environment, struct rule_set *set)
{
	const struct rule *later = set->rules;
	size_t later_count = set->count;
	set->rules = NULL;
	TRY(parse_text(op, text, environment, set));
	set->rules = arena_grow(&set->arena, set->rules, set->count * sizeof(*later),
		(set->count + later_count) * sizeof(*later));
	for (size_t i = 0; i < set->count; i++)
		set->rules[i].line = 0;
	if (later_count)
		memcpy(set->rules + set->count, later, later_count * sizeof(*later));
	set->count += later_count;
	return NULL;
}

struct error *rule_set_parse(struct op *op, struct slice text,
	const struct rule_environment *environment, struct rule_set **ret_set)
{
	struct rule_set *set = HEAP_NEW(struct rule_set);
	set->references = 1;
	struct error *err = parse_text(op, text, environment, set);
	if (err)
		rule_set_release(set);
	else
		*ret_set = set;
	return err;
}

void rule_set_release(struct rule_set *set)
{
	if (!set || atomic_fetch_sub(&set->references, 1) != 1)
		return;
	arena_done(&set->arena);
	free(set);
}
