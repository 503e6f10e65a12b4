/* The conditions all, any and not. They test in order, and stop when the result is known. */

#include "mta/rules/rule.h"

static struct error *parse_list(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	if (node->type != YAML_SEQUENCE_NODE || !node_count(node))
		return parse_fail(
			p, node, "expected a list of conditions, each starting with \"- \"");
	condition->child_count = node_count(node);
	TRY(parse_charge(p, node, condition->child_count * sizeof(*condition)));
	condition->children = ARENA_ARRAY(p->arena, struct rule_condition, condition->child_count);
	for (size_t i = 0; i < condition->child_count; i++)
		TRY(parse_conditions(p, node_item(p, node, i), &condition->children[i]));
	return NULL;
}

static struct error *parse_not(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	condition->expected = false;
	condition->child_count = 1;
	condition->children = ARENA_NEW(p->arena, struct rule_condition);
	return parse_conditions(p, node, condition->children);
}

static struct error *test_all(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = true;
	for (size_t i = 0; i < condition->child_count && *ret_holds; i++)
		TRY(condition_test(run, &condition->children[i], ret_holds));
	return NULL;
}

static struct error *test_any(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = false;
	for (size_t i = 0; i < condition->child_count && !*ret_holds; i++)
		TRY(condition_test(run, &condition->children[i], ret_holds));
	return NULL;
}

const struct condition_kind logic_conditions[] = {
	{"all", AT_ALL, CONDITION_RECIPIENT, parse_list, test_all},
	{"any", AT_ALL, CONDITION_RECIPIENT, parse_list, test_any},
	{"not", AT_ALL, CONDITION_RECIPIENT, parse_not, test_all},
	{0},
};
