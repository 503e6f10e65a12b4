/* Evaluates the rules of a stage in order, and records the ones that fire. */

#include "base/log.h"
#include "base/metric.h"
#include "node/steps.h"
#include "format/summary.h"
#include "mta/rules/rule.h"
#include "users/auth/login_policy.h"

METRIC_COUNTER(fired_total, "rules_fired_total", "Rules that fired, counted for each recipient");
METRIC_COUNTER(failed_total, "rules_failed_total", "Rules that could not be evaluated");

/* The budgets for matching. A step takes about a nanosecond. Envelope rules get less, because they
 * may run on a reactor thread. */
#define ENVELOPE_STEPS UINT64_C(50000000)
#define CONTENT_STEPS UINT64_C(10000000000)
#define MATCH_MAX 100

struct rule_run *rules_begin(
	struct op *op, struct rules *rules, enum rule_stage stage, const struct rule_facts *facts)
{
	if (!rules_exist(rules, stage))
		return NULL;
	struct rule_set *set = rules_acquire(rules);
	struct rule_run *run = ARENA_NEW(&op->arena, struct rule_run);
	*run = (struct rule_run){.op = op,
		.rules = rules,
		.set = set,
		.stage = stage,
		.facts = facts,
		.view = message_view_of(&op->arena, facts->content),
		.our_fields = message_view_of(&op->arena, facts->received_by_us),
		.steps = stage < STAGE_DATA ? ENVELOPE_STEPS : CONTENT_STEPS,
		.auth = facts->auth,
		.memos = ARENA_ARRAY(&op->arena, struct condition_memo *, set->condition_count + 1),
		.charges = buf_in(&op->arena)};
	return run;
}

void rules_end(struct rule_run *run, bool is_deferred)
{
	if (!run)
		return;
	if (is_deferred)
		run_refund(run);
	rule_set_release(run->set);
}

struct address run_address(struct rule_run *run, struct slice given)
{
	struct address address;
	if (address_normalise(run->op, run->rules->options.accounts, given, &address))
		return (struct address){.text = given};
	return address;
}

struct address run_recipient(struct rule_run *run)
{
	const struct rule_recipient *recipient = run->recipient;
	return run_address(
		run, recipient->target ? recipient->target->address : recipient->address);
}

struct condition_memo *condition_memo(
	struct rule_run *run, const struct rule_condition *condition, struct slice key)
{
	struct condition_memo **first = &run->memos[condition->index];
	for (struct condition_memo *memo = *first; memo; memo = memo->next)
		if (slice_equal(memo->key, key))
			return memo;
	struct condition_memo *memo = ARENA_NEW(&run->op->arena, struct condition_memo);
	*memo = (struct condition_memo){.key = key, .next = *first};
	return *first = memo;
}

struct error *condition_test(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct condition_memo fresh = {0};
	struct condition_memo *memo = condition->kind->flags & CONDITION_RECIPIENT
					      ? &fresh
					      : condition_memo(run, condition, SLICE_NONE);
	struct slice earlier_match = run->match;
	if (!memo->is_known) {
		run->match = SLICE_NONE;
		memo->err = condition->kind->test(run, condition, &memo->holds);
		memo->match = run->match;
		memo->is_known = true;
	}
	*ret_holds = memo->holds == condition->expected;
	run->match = *ret_holds && memo->holds && memo->match.len ? memo->match : earlier_match;
	return memo->err;
}

void rules_trace(struct uuid id, uint64_t name_hash, const struct rule_firing *firing,
	struct slice recipient)
{
	AUTO_OP(op, "trace");
	struct step_event note = {.op = id,
		.name_hash = name_hash,
		.step = "rule",
		.outcome = firing->actions ? "fired" : "failed"};
	struct buf text = buf_in(&op.arena);
	buf_printf(&text, "%s at %s", firing->rule, rule_stage_names[firing->stage]);
	if (recipient.len)
		buf_printf(&text, " for " SLICE_FMT, SLICE_ARG(recipient));
	if (firing->actions)
		buf_printf(&text, ": %s", firing->actions);
	if (firing->match.len)
		buf_printf(&text, " (" SLICE_FMT ")", SLICE_ARG(firing->match));
	struct slice detail =
		printable_text(&op.arena, buf_as_slice(&text), sizeof(note.detail) - 1);
	COPY_BYTES(note.detail, sizeof(note.detail), detail);
	steps_record(&note);
}

/* Returns the hash by which a trace finds the mail by its Message-ID, even if no mailbox has the
 * mail. */
static uint64_t name_hash_of(struct rule_run *run)
{
	const struct view_field *field =
		run->stage >= STAGE_DATA
			? view_find(view_header(&run->view), SLICE("Message-ID"), NULL)
			: NULL;
	return field ? message_id_hash(field->value) : 0;
}

static void record(struct rule_run *run, struct rule *rule, const char *actions,
	struct rule_decision *decision)
{
	struct slice recipient = run->recipient ? run_recipient(run).text : SLICE("");
	struct rule_firing **last = &decision->fired;
	while (*last)
		last = &(*last)->next;
	*last = ARENA_NEW(&run->op->arena, struct rule_firing);
	**last = (struct rule_firing){run->stage, rule->name, actions, run->match};
	if (run->facts->is_dry_run)
		return;
	rule->fired++;
	metric_add(&fired_total, 1);
	if (run->stage == STAGE_LOGIN) {
		log_info(run->op, "login-rule-fired", FIELD_TEXT("rule", rule->name),
			FIELD_TEXT("actions", actions),
			FIELD_TEXT("protocol", login_protocol_names[run->facts->login->protocol]),
			FIELD_SLICE("peer", run->facts->client.address),
			FIELD_SLICE("user", run->facts->client.login));
		return;
	}
	rules_trace(run->facts->id, name_hash_of(run), *last, recipient);
	log_info(run->op, "rule-fired", FIELD_TEXT("rule", rule->name),
		FIELD_TEXT("stage", rule_stage_names[run->stage]), FIELD_TEXT("actions", actions),
		FIELD_SLICE("match", run->match), FIELD_SLICE("peer", run->facts->client.address),
		FIELD_SLICE("sender", run->facts->sender), FIELD_SLICE("recipient", recipient));
}

/* Sets decision->rule if the rule ends the stage. */
static struct error *run_rule(
	struct rule_run *run, struct rule *rule, struct rule_decision *decision)
{
	struct arena *arena = &run->op->arena;
	const char *actions = NULL;
	bool holds = true;
	run->rule = rule;
	run->drop_list_owner = SLICE_NONE;
	run->match = SLICE("");
	if (rule->condition.kind)
		TRY(condition_test(run, &rule->condition, &holds));
	if (!holds)
		return NULL;
	run->match = printable_text(arena, run->match, MATCH_MAX);
	for (size_t i = 0; i < rule->action_count && !decision->rule; i++) {
		const struct action_kind *kind = rule->actions[i].kind;
		TRY(kind->apply(run, &rule->actions[i], decision));
		actions = actions ? arena_printf(arena, "%s, %s", actions, kind->name) : kind->name;
		if (kind->flags & ACTION_IS_FINAL || decision->verdict != VERDICT_ACCEPT)
			decision->rule = rule->name;
	}
	if (decision->rule)
		decision->drop_list_owner = run->drop_list_owner;
	record(run, rule, actions, decision);
	return NULL;
}

static void record_failure(struct rule_run *run, const struct rule *rule, const struct error *err)
{
	struct op *op = run->op;
	if (run->facts->is_dry_run)
		return;
	metric_add(&failed_total, 1);
	rules_trace(run->facts->id, name_hash_of(run),
		&(struct rule_firing){.stage = run->stage,
			.rule = rule->name,
			.match = printable_text(
				&op->arena, slice_from_cstr(err->message), MATCH_MAX)},
		SLICE_NONE);
	if (rule->is_optional)
		log_warn(op, "rule-skipped", FIELD_TEXT("rule", rule->name),
			FIELD_TEXT("stage", rule_stage_names[run->stage]),
			FIELD_SLICE("sender", run->facts->sender), FIELD_ERROR(op, err));
	else
		log_warn(op, "rule-failed", FIELD_TEXT("rule", rule->name),
			FIELD_TEXT("stage", rule_stage_names[run->stage]),
			FIELD_SLICE("peer", run->facts->client.address),
			FIELD_SLICE("sender", run->facts->sender), FIELD_ERROR(op, err));
}

static struct rule_addresses **end_of(struct rule_addresses **list)
{
	while (*list)
		list = &(*list)->next;
	return list;
}

/* If the rule fails, what its earlier actions have decided is taken back. */
static struct error *run_optional_rule(
	struct rule_run *run, struct rule *rule, struct rule_decision *decision)
{
	struct rule_decision before = *decision;
	struct rule_addresses **end_of_copies = end_of(&decision->copies);
	const struct rule_tag *tags = run->tags;
	struct error *err = run_rule(run, rule, decision);
	/* Having to wait is not a failure: the stage is run again on a thread that may wait. */
	if (!err || run->op->has_to_wait)
		return err;
	before.edits.items = decision->edits.items;
	*end_of_copies = NULL;
	*decision = before;
	run->tags = tags;
	run_tag(run, slice_printf(&run->op->arena, "failed:%s", rule->name));
	record_failure(run, rule, err);
	return NULL;
}

static void fail(struct rule_run *run, const struct rule *rule, struct error *err,
	struct rule_decision *decision)
{
	struct op *op = run->op;
	const char *codes = run->stage == STAGE_CONNECT ? "421 4.3.0"
			    : run->stage == STAGE_AUTH  ? "454 4.7.0"
							: "451 4.3.0";
	*decision = (struct rule_decision){.verdict = VERDICT_DEFER,
		.rule = rule->name,
		.reply = slice_printf(&op->arena, "%s Temporary failure, try again later", codes),
		.err = op_wrap(op, err, "evaluate the rule %s", rule->name),
		.fired = decision->fired};
	record_failure(run, rule, err);
}

/* Would the rule's actions have no effect? Its condition is then not tested either, because a
 * failed lookup would defer the mail. */
static bool is_pointless(const struct rule_run *run, const struct rule *rule)
{
	if (run->facts->is_released &&
		rule->actions[rule->action_count - 1].kind->flags & ACTION_STORES)
		return true;
	return rule->action_count == 1 && rule->actions->kind->flags & ACTION_IS_FOR_STRANGERS &&
	       !client_is_stranger(&run->facts->client);
}

struct rule_decision rules_decide(struct rule_run *run, const struct rule_recipient *recipient)
{
	struct rule_decision decision = {0};
	if (!run)
		return decision;
	run->recipient = recipient;
	/* cppcheck-suppress autoVariables ; it is reset before the function returns */
	run->decision = &decision;
	run->tags = NULL;
	for (size_t i = 0; i < run->set->count && !decision.rule; i++) {
		struct rule *rule = &run->set->rules[i];
		bool is_released = run->facts->is_released;
		if (rule->stage != run->stage || is_pointless(run, rule))
			continue;
		struct error *err = rule->is_optional ? run_optional_rule(run, rule, &decision)
						      : run_rule(run, rule, &decision);
		if (err && !(is_released && err->kind == ERR_LIMIT))
			fail(run, rule, err, &decision);
	}
	run->decision = NULL;
	return decision;
}
