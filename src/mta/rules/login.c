/* The login stage, and the conditions that only it has. */

#include "mta/rules/rule.h"
#include "users/auth/login_policy.h"
#include "users/directory/groups.h"

#define GROUPS_MAX 100

static struct error *parse_protocol(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	return parse_choices(p, node, login_protocol_names, &condition->number);
}

static struct error *test_protocol(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = condition->number >> run->facts->login->protocol & 1;
	return NULL;
}

static struct error *parse_credential(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	return parse_choices(p, node, credential_kind_names, &condition->number);
}

static struct error *test_credential(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = condition->number >> run->facts->login->actor->kind & 1;
	return NULL;
}

static struct error *note_group(struct rule_parser *p, const yaml_node_t *node, struct slice name)
{
	struct rule_set *set = p->set;
	for (size_t i = 0; i < set->group_count; i++)
		if (slice_equal(set->groups[i], name))
			return NULL;
	if (set->group_count == GROUPS_MAX)
		return parse_fail(p, node, "the rules can name at most %d groups", GROUPS_MAX);
	*ARENA_PUSH(p->arena, set->groups, set->group_count) = name;
	return NULL;
}

static struct error *parse_groups(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	const size_t count = node_count(node);
	if (!count)
		return parse_fail(p, node, "the list is empty");
	TRY(parse_charge(p, node, count * sizeof(struct slice)));
	struct slice *names = ARENA_ARRAY(p->arena, struct slice, count);
	for (size_t i = 0; i < count; i++) {
		TRY(parse_line(p, node_item(p, node, i), &names[i]));
		TRY(note_group(p, node, names[i]));
	}
	condition->data = names;
	condition->number = count;
	return NULL;
}

/* The name of an API token's maker, or of an operator, need not be an address. */
struct error *run_is_member(struct rule_run *run, struct slice group, bool *ret_is)
{
	const struct address user = run_address(run, run->facts->client.login);
	*ret_is = false;
	return user.domain.len ? group_has_member(run->op, run->rules->options.accounts, group,
					 user.text, ret_is)
			       : NULL;
}

static struct error *test_groups(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	const struct slice *names = condition->data;
	*ret_holds = false;
	for (size_t i = 0; i < condition->number && !*ret_holds; i++) {
		TRY(run_is_member(run, names[i], ret_holds));
		run->match = names[i];
	}
	return NULL;
}

const struct condition_kind login_conditions[] = {
	{"protocol", AT_LOGIN, 0, parse_protocol, test_protocol},
	{"credential", AT_LOGIN, 0, parse_credential, test_credential},
	{"group", AT_LOGIN, CONDITION_WAITS, parse_groups, test_groups},
	{0},
};

struct error *rules_allow_login(
	struct op *op, struct rules *rules, const struct login_facts *login, bool *ret_allows)
{
	const struct rule_facts facts = {.id = op->id,
		.client = {.address = slice_from_cstr(login->client),
			.login = login->user->address,
			.is_tls = login->is_tls},
		.login = login};
	struct rule_run *run = rules_begin(op, rules, STAGE_LOGIN, &facts);
	const struct rule_decision decision = rules_decide(run, NULL);
	struct error *err = decision.verdict == VERDICT_DEFER
				    ? op_fail(op, ERR_UNAVAILABLE, "the rule %s defers the login",
					      decision.rule)
				    : NULL;
	rules_end(run, false);
	*ret_allows = decision.verdict == VERDICT_ACCEPT;
	return err;
}
