/* Conditions on the stored lists: drop lists and DLP patterns. */

#include "storage/schema/activity.h"
#include "mta/rules/lists.h"
#include "mta/rules/rule.h"

/* ---- Drop lists ---- */

static struct slice name_of_owner(const struct rule_run *run, struct list_owner owner)
{
	if (!ID_IS_NIL(owner.account))
		return run->recipient->target->address;
	return owner.domain.len ? owner.domain : SLICE(DROP_LIST_OF_SERVER);
}

static struct error *is_in_drop_list(struct rule_run *run, struct list_owner owner,
	const struct address *sender, bool *inout_holds)
{
	const struct rule_list *list;
	if (*inout_holds)
		return NULL;
	TRY(rule_list_acquire(run->op, run->rules->lists, LIST_DROP, owner, &list));
	if (rule_list_find(list, sender->text))
		run->match = sender->text;
	else if (rule_list_find(list, sender->domain))
		run->match = sender->domain;
	*inout_holds = run->match.len;
	if (*inout_holds)
		run->drop_list_owner = arena_dup(&run->op->arena, name_of_owner(run, owner));
	rule_list_release(list);
	return NULL;
}

static struct error *test_drop_list(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	const struct rule_recipient *recipient = run->recipient;
	struct address sender = run_address(run, run->facts->sender);
	*ret_holds = false;
	if (!sender.domain.len)
		return NULL;
	TRY(is_in_drop_list(run, (struct list_owner){0}, &sender, ret_holds));
	if (!recipient || recipient->is_relayed)
		return NULL;
	struct slice domain = run_address(run, recipient->address).domain;
	TRY(is_in_drop_list(run, (struct list_owner){.domain = domain}, &sender, ret_holds));
	if (!recipient->target || recipient->target->kind != TARGET_ACCOUNT)
		return NULL;
	struct slice home = run_recipient(run).domain;
	if (!slice_equal(home, domain))
		TRY(is_in_drop_list(run, (struct list_owner){.domain = home}, &sender, ret_holds));
	return is_in_drop_list(run, (struct list_owner){.account = recipient->target->account},
		&sender, ret_holds);
}

struct error *rules_drop_lists_deny(struct op *op, struct rules *rules, struct slice sender,
	const struct rule_recipient *recipient, bool *ret_denies)
{
	const struct rule_facts facts = {.sender = sender};
	struct rule_run run = {.op = op, .rules = rules, .facts = &facts, .recipient = recipient};
	*ret_denies = false;
	return test_drop_list(&run, NULL, ret_denies);
}

struct error *rules_user_blocks(struct op *op, struct rules *rules, struct account_id user,
	struct slice sender, bool *ret_blocks)
{
	const struct rule_recipient recipient = {.target = &(struct delivery_target){user}};
	struct rule_run run = {.op = op, .rules = rules, .recipient = &recipient};
	const struct address parsed = run_address(&run, sender);
	*ret_blocks = false;
	return parsed.domain.len ? is_in_drop_list(&run, (struct list_owner){.account = user},
					   &parsed, ret_blocks)
				 : NULL;
}

static struct error *parse_drop_list(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	p->set->tests_drop_lists = true;
	return parse_flag_condition(p, node, condition);
}

/* ---- DLP ---- */

enum dlp_side { DLP_OF_SENDER, DLP_OF_RECIPIENT };

static struct error *parse_dlp(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	static const char *const sides[] = {"sender", "recipient", NULL};
	size_t side;
	TRY(parse_choice(p, node, sides, &side));
	condition->number = side;
	return NULL;
}

/* Matches the parts of the mail that are the same for every recipient. */
static struct error *match_message(
	struct rule_run *run, const struct list_entry *entry, bool *ret_holds)
{
	const struct patterns *patterns = &entry->patterns;
	*ret_holds = false;
	if (entry->row.targets & DLP_SENDER) {
		TRY(run_match(run, patterns, run->facts->sender, ret_holds));
		if (!*ret_holds)
			TRY(run_match_field(run, patterns, SLICE("From"), ret_holds));
	}
	if (*ret_holds || !(entry->row.targets & DLP_CONTENT))
		return NULL;
	TRY(run_match_field(run, patterns, SLICE("Subject"), ret_holds));
	if (!*ret_holds)
		TRY(run_match_file_names(run, patterns, ret_holds));
	return *ret_holds ? NULL : run_match_body(run, patterns, ret_holds);
}

/* The pattern's name is reported as the match, because the matched text is confidential. */
static struct error *match_list(struct rule_run *run, const struct rule_list *list,
	struct condition_memo *memo, bool *ret_holds)
{
	for (size_t i = 0; !memo->is_known && i < list->count && !memo->holds && !memo->err; i++) {
		memo->err = match_message(run, &list->entries[i], &memo->holds);
		memo->match = arena_dup(&run->op->arena, list->entries[i].name);
	}
	memo->is_known = true;
	TRY(memo->err);
	*ret_holds = memo->holds;
	run->match = memo->match;
	for (size_t i = 0; i < list->count && !*ret_holds; i++) {
		const struct list_entry *entry = &list->entries[i];
		if (!(entry->row.targets & DLP_RECIPIENTS))
			continue;
		run->match = arena_dup(&run->op->arena, entry->name);
		TRY(run_match(run, &entry->patterns, run->recipient->address, ret_holds));
		if (!*ret_holds)
			TRY(run_match(run, &entry->patterns, run_recipient(run).text, ret_holds));
	}
	return NULL;
}

static struct error *match_domain(struct rule_run *run, const struct rule_condition *condition,
	struct slice domain, bool *ret_holds)
{
	const struct rule_list *list;
	*ret_holds = false;
	if (!domain.len)
		return NULL;
	TRY(rule_list_acquire(run->op, run->rules->lists, LIST_DLP,
		(struct list_owner){.domain = domain}, &list));
	struct error *err =
		match_list(run, list, condition_memo(run, condition, domain), ret_holds);
	rule_list_release(list);
	return err;
}

/* The login's domain counts too, or a user could evade the patterns with an empty or aliased
 * sender. */
static struct error *test_dlp(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	bool is_sender = condition->number == DLP_OF_SENDER;
	struct slice first =
		run_address(run, is_sender ? run->facts->sender : run->recipient->address).domain;
	struct slice second = is_sender ? run_address(run, run->facts->client.login).domain
					: run_recipient(run).domain;
	TRY(match_domain(run, condition, first, ret_holds));
	if (*ret_holds || slice_equal(first, second))
		return NULL;
	return match_domain(run, condition, second, ret_holds);
}

/* clang-format off */
const struct condition_kind list_conditions[] = {
	{"drop_list", AT_SESSION_FROM(STAGE_MAIL), CONDITION_WAITS | CONDITION_RECIPIENT, parse_drop_list, test_drop_list},
	{"dlp", AT_CONTENT, CONDITION_WAITS | CONDITION_RECIPIENT, parse_dlp, test_dlp},
	{0},
};
/* clang-format on */
