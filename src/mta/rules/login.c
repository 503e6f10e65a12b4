/* The login stage, the conditions that exist only at that stage, and the conditions on groups. */

#include "mta/rules/rule.h"
#include "users/auth/login_policy.h"
#include "users/directory/addresses/groups.h"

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

static bool is_among(const struct slice *names, size_t count, struct slice name)
{
	while (count && !slice_equal(names[count - 1], name))
		count--;
	return count != 0;
}

static struct error *note_group(struct rule_parser *p, const yaml_node_t *node, struct slice name)
{
	struct rule_set *set = p->set;
	if (set->tested_group_count < GROUPS_MAX &&
		!is_among(set->tested_groups, set->tested_group_count, name))
		*ARENA_PUSH(p->arena, set->tested_groups, set->tested_group_count) = name;

	if (p->rule->stage != STAGE_LOGIN || is_among(set->groups, set->group_count, name))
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

/* A `user` without an address, such as the null sender or an operator, is in no group. */
static struct error *is_member(
	struct rule_run *run, struct address user, struct slice group, bool *ret_is)
{
	*ret_is = false;
	return user.domain.len ? group_has_member(run->op, run->rules->options.accounts, group,
					 user.text, ret_is)
			       : NULL;
}

struct error *run_is_member(struct rule_run *run, struct slice group, bool *ret_is)
{
	return is_member(run, run_address(run, run->facts->client.login), group, ret_is);
}

static struct error *is_in_any(struct rule_run *run, const struct rule_condition *condition,
	struct address user, bool *ret_holds)
{
	const struct slice *names = condition->data;
	bool is_local = run->stage == STAGE_LOGIN;
	*ret_holds = false;
	if (!is_local)
		TRY(run_is_local_domain(run, user.domain, &is_local));
	for (size_t i = 0; is_local && i < condition->number && !*ret_holds; i++) {
		TRY(is_member(run, user, names[i], ret_holds));
		run->match = names[i];
	}
	return NULL;
}

static struct error *test_groups(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	return is_in_any(run, condition, run_address(run, run->facts->client.login), ret_holds);
}

static struct error *test_sender_groups(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	const struct address sender = run_address(run, run->facts->sender);
	struct user_info user;
	bool is_local;
	*ret_holds = false;
	TRY(run_is_local_domain(run, sender.domain, &is_local));
	if (!is_local)
		return NULL;
	/* user_get() also finds an LDAP user who has neither logged in nor received mail. */
	struct error *err = user_get(run->op, run->rules->options.accounts, sender.text, &user);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	return is_in_any(run, condition, sender, ret_holds);
}

static struct error *test_recipient_groups(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	return is_in_any(run, condition, run_recipient(run), ret_holds);
}

const struct condition_kind login_conditions[] = {
	{"protocol", AT_LOGIN, 0, parse_protocol, test_protocol},
	{"credential", AT_LOGIN, 0, parse_credential, test_credential},
	{"group", AT_LOGIN | AT_FROM(STAGE_AUTH), CONDITION_WAITS, parse_groups, test_groups},
	{"sender_group", AT_FROM(STAGE_MAIL), CONDITION_WAITS, parse_groups, test_sender_groups},
	{"recipient_group", AT_SESSION_FROM(STAGE_RCPT), CONDITION_WAITS | CONDITION_RECIPIENT,
		parse_groups, test_recipient_groups},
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
