/* Runs the stages in the order of a session, with the code that real mail uses. */

#include "mta/intake/trial.h"

#include "mta/intake/admission.h"
#include "mta/intake/plan.h"

struct trying {
	struct op *op;
	struct rules *rules;
	const struct delivery_service *delivery;
	const struct trial_request *request;
	struct buf steps, outcomes;
};

static void add_steps(
	struct trying *t, const struct rule_decision *decision, struct slice recipient)
{
	struct arena *arena = &t->op->arena;
	for (const struct rule_firing *fired = decision->fired; fired; fired = fired->next) {
		const struct trial_step step = {
			{fired->stage, arena_printf(arena, "%s", fired->rule), fired->actions,
				fired->match},
			recipient};
		buf_append(&t->steps, slice_of(&step, sizeof(step)));
	}
}

static void add_outcome(struct trying *t, struct slice recipient, enum rule_stage stage,
	const char *result, struct slice detail)
{
	const struct trial_outcome outcome = {
		recipient, stage, result, arena_dup(&t->op->arena, detail)};
	buf_append(&t->outcomes, slice_of(&outcome, sizeof(outcome)));
}

/* Adds the outcome of a verdict that stops the mail. Returns false, and adds nothing, if the mail
 * continues. */
static bool add_verdict(struct trying *t, struct slice recipient, enum rule_stage stage,
	const struct rule_decision *decision)
{
	static const char *const names[VERDICT_REDIRECT + 1] = {[VERDICT_REJECT] = "reject",
		[VERDICT_DEFER] = "defer",
		[VERDICT_BOUNCE] = "bounce",
		[VERDICT_DISCARD] = "discard",
		[VERDICT_STORE] = "store"};
	struct slice detail =
		decision->verdict == VERDICT_STORE ? decision->stored.repository : decision->reply;
	if (decision->err)
		detail = slice_from_cstr(error_chain(&t->op->arena, decision->err));
	if (names[decision->verdict])
		add_outcome(t, recipient, stage, names[decision->verdict], detail);
	return names[decision->verdict];
}

/* Returns false if the stage refuses the recipient or, if `recipient` is NULL, the whole mail. */
static bool try_envelope(struct trying *t, enum rule_stage stage,
	const struct delivery_recipient *recipient, size_t recipient_count)
{
	const struct trial_request *request = t->request;
	const struct rule_facts facts = {.client = request->client,
		.sender = stage >= STAGE_MAIL ? request->sender : SLICE_NONE,
		.recipient_count = recipient_count,
		.size = request->content.len,
		.is_dry_run = true};
	const struct rule_decision decision =
		admission_ask_rules(t->op, t->rules, stage, &facts, recipient);
	add_steps(t, &decision, recipient ? recipient->address : SLICE_NONE);
	for (size_t i = 0; i < (recipient ? 1 : request->recipient_count); i++)
		add_verdict(t, recipient ? recipient->address : request->recipients[i], stage,
			&decision);
	return decision.verdict == VERDICT_ACCEPT;
}

static bool try_recipient(struct trying *t, struct delivery_recipient *recipient, size_t count)
{
	const struct rule_client *client = &t->request->client;
	struct slice refusal = SLICE_NONE;
	struct user_info user = {0};
	/* A sample may name a login that does not exist. */
	struct error *err = client->login.len
				    ? user_get(t->op, t->delivery->accounts, client->login, &user)
				    : NULL;
	recipient->writer =
		(struct writer){client->is_trusted ? WRITER_USER : WRITER_STRANGER, user.account};
	if (!error_is_temporary(err))
		err = admission_check_recipient(t->op, t->delivery, t->request->sender,
			client->is_trusted, recipient, &refusal);
	if (!err && !refusal.len)
		return try_envelope(t, STAGE_RCPT, recipient, count + 1);
	add_outcome(t, recipient->address, STAGE_RCPT, error_is_temporary(err) ? "defer" : "reject",
		err ? slice_from_cstr(err->message) : refusal);
	return false;
}

static void try_sending(struct trying *t, const struct addressee *addressee, const char *result)
{
	const struct delivery_target *target = addressee->recipient.targets;
	struct rule_facts facts = {.client.is_trusted = t->request->client.is_trusted,
		.client.login = t->request->client.login,
		.priority = addressee->decision.priority,
		.sender = t->request->sender,
		.is_dry_run = true};
	struct error *err =
		edits_apply(t->op, &addressee->decision.edits, t->request->content, &facts.content);
	if (err) {
		add_outcome(t, target->address, STAGE_DATA, "defer", slice_from_cstr(err->message));
		return;
	}
	facts.size = facts.content.len;
	struct rule_run *run = rules_begin(t->op, t->rules, STAGE_SEND, &facts);
	struct rule_decision decision =
		rules_decide(run, &(struct rule_recipient){target->address, target, true});
	add_steps(t, &decision, target->address);
	if (!add_verdict(t, target->address, STAGE_SEND, &decision))
		add_outcome(t, target->address, STAGE_SEND, result ? result : "send",
			decision.route.len ? decision.route : addressee->recipient.route);
	rules_end(run, false);
}

static void try_addressee(struct trying *t, const struct addressee *addressee)
{
	const struct rule_decision *decision = &addressee->decision;
	const struct delivery_target *target = addressee->recipient.targets;
	const char *result = addressee->outcome.is_copy              ? "copy"
			     : decision->verdict == VERDICT_REDIRECT ? "redirect"
								     : NULL;
	struct slice folder = addressee->recipient.folder;
	add_steps(t, decision, target->address);
	if (addressee->is_replaced || add_verdict(t, target->address, STAGE_DATA, decision))
		return;
	if (target->kind == TARGET_OUTSIDE)
		try_sending(t, addressee, result);
	else if (target->kind == TARGET_ERROR)
		add_outcome(t, target->address, STAGE_RCPT, "reject", target->reply);
	else
		add_outcome(t, target->address, STAGE_DATA, result ? result : "deliver",
			folder.len          ? folder
			: decision->is_junk ? SLICE("Junk")
					    : SLICE("INBOX"));
}

static void try_mail(struct trying *t)
{
	const struct trial_request *request = t->request;
	struct delivery_recipient *recipients =
		ARENA_ARRAY(&t->op->arena, struct delivery_recipient, request->recipient_count);
	struct delivery_mail mail = {.sender = request->sender, .content = request->content};
	struct intake_request processed = {.rules = t->rules,
		.client = request->client,
		.mail = &mail,
		.recipients = recipients};
	for (size_t i = 0; i < request->recipient_count; i++) {
		size_t count = processed.recipient_count;
		recipients[count] = (struct delivery_recipient){
			.address = request->recipients[i], .has_null_sender = !request->sender.len};
		processed.recipient_count += try_recipient(t, &recipients[count], count);
	}
	struct plan plan = {t->op, t->delivery, &processed,
		{.is_spam_tested = request->is_spam_tested,
			.spam_score = request->spam_score,
			.is_dry_run = true}};
	plan_make(&plan);
	for (size_t i = 0; i < plan.count; i++)
		try_addressee(t, &plan.addressees[i]);
	rules_end(plan.run, false);
}

struct trial rules_try(struct op *op, struct rules *rules, const struct delivery_service *delivery,
	const struct trial_request *request)
{
	struct trying t = {op, rules, delivery, request, buf_in(&op->arena), buf_in(&op->arena)};
	if (try_envelope(&t, STAGE_CONNECT, NULL, 0) && try_envelope(&t, STAGE_HELO, NULL, 0) &&
		(!request->client.login.len || try_envelope(&t, STAGE_AUTH, NULL, 0)) &&
		try_envelope(&t, STAGE_MAIL, NULL, 0))
		try_mail(&t);
	return (struct trial){(struct trial_step *)(void *)t.steps.ptr,
		t.steps.len / sizeof(struct trial_step),
		(struct trial_outcome *)(void *)t.outcomes.ptr,
		t.outcomes.len / sizeof(struct trial_outcome)};
}
