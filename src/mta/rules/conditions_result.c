/* Conditions on what has become of a queued mail. */

#include "mta/rules/rule.h"

const char *const rule_outcome_names[] = {"relayed", "delayed", "bounced", NULL};

static struct error *parse_outcomes(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	return parse_choices(p, node, rule_outcome_names, &condition->number);
}

static struct error *test_outcome(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = condition->number >> run->recipient->result->outcome & 1;
	return NULL;
}

static struct error *test_status(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	return run_match(run, &condition->patterns, run->recipient->result->status, ret_holds);
}

static struct error *test_reply(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	return run_match(run, &condition->patterns, run->recipient->result->reply, ret_holds);
}

const struct condition_kind result_conditions[] = {
	{"result", AT_RESULT, CONDITION_RECIPIENT, parse_outcomes, test_outcome},
	{"status", AT_RESULT, CONDITION_RECIPIENT, parse_pattern_condition, test_status},
	{"reply", AT_RESULT, CONDITION_RECIPIENT, parse_pattern_condition, test_reply},
	{0},
};
