/* Asks the filters and the data stage about each final recipient, and resolves the addresses of
 * copies and redirects. */

#include "mta/intake/plan.h"

#include "base/log.h"
#include "mta/intake/dsn_request.h"
#include "mta/mailauth/spf.h"
#include "mta/repository/repository.h"
#include "mta/rules/rule.h"
#include "mta/rules/settings.h"
#include "mta/rules/smime_fields.h"
#include "mta/scan/scan.h"

static bool is_scanned(const struct rules *rules, struct slice listener)
{
	return rules && rules->options.scanners &&
	       (rules_config.scans_lmtp || !slice_equal(listener, SLICE("lmtp")));
}

static void add(struct plan *plan, const struct addressee *addressee)
{
	*ARENA_PUSH(&plan->op->arena, plan->addressees, plan->count) = *addressee;
}

/* Resolves an address from a rule or a filter. The administrator has configured it, so an error is
 * never the sender's fault. */
static struct error *resolve(
	struct plan *plan, struct slice address, struct delivery_recipient *ret_recipient)
{
	struct op *op = plan->op;
	*ret_recipient = (struct delivery_recipient){.address = address};
	struct error *err = delivery_resolve(op, plan->service, true, ret_recipient);
	if (err && err->kind == ERR_DENIED)
		err = op_fail(op, ERR_DENIED, "other domains require outbound.enabled");
	for (size_t i = 0; !err && i < ret_recipient->target_count; i++)
		if (ret_recipient->targets[i].kind == TARGET_ERROR)
			err = op_fail(op, ERR_NOT_FOUND, "the address is mapped to an error");
	if (err)
		return op_fail(op, ERR_UNAVAILABLE, "cannot send to " SLICE_FMT ": %s",
			SLICE_ARG(address), error_chain(&op->arena, err));
	return NULL;
}

/* Has the addressee been added already? The members of a group often have the same copy or
 * redirect. */
static bool is_added(const struct plan *plan, const struct addressee *wanted)
{
	for (size_t i = plan->count;
		i-- && plan->addressees[i].outcome.given == wanted->outcome.given;) {
		const struct addressee *other = &plan->addressees[i];
		if (other->outcome.is_copy == wanted->outcome.is_copy &&
			other->decision.verdict == VERDICT_REDIRECT &&
			slice_equal(other->recipient.targets->address,
				wanted->recipient.targets->address))
			return true;
	}
	return false;
}

/* The new targets belong to the original recipient, like those of a forward, so they get sender
 * rewriting and loop detection. The sender must not learn of a copy from a bounce. */
static struct error *add_others(struct plan *plan, const struct addressee *original,
	const struct rule_addresses *addresses, bool is_copy)
{
	for (; addresses; addresses = addresses->next) {
		struct delivery_recipient resolved;
		struct addressee other = *original;
		TRY(resolve(plan, addresses->address, &resolved));
		other.outcome.is_copy |= is_copy;
		other.decision.rule = NULL;
		other.decision.verdict = VERDICT_REDIRECT;
		other.decision.stored = other.decision.stored_copy = (struct rule_storing){0};
		other.decision.fired = NULL;
		/* A null sender is not replaced, because it ends loops of reports. The DSN
		 * parameters are dropped, because the new sender has not asked for reports. */
		if (addresses->sender.ptr && plan->facts.sender.len) {
			other.sender = addresses->sender;
			other.recipient.parameters = SLICE_NONE;
		}
		if (is_copy) {
			other.recipient.parameters = SLICE("NOTIFY=NEVER");
			other.recipient.folder = other.recipient.route = SLICE_NONE;
			other.recipient.flags = SLICE_NONE;
		}
		for (size_t i = 0; i < resolved.target_count; i++) {
			other.recipient.targets = &resolved.targets[i];
			if (!is_added(plan, &other))
				add(plan, &other);
		}
	}
	return NULL;
}

static void defer(struct plan *plan, struct addressee *addressee, struct error *err)
{
	const char *rule = addressee->decision.rule;
	if (!plan->facts.is_dry_run)
		log_warn(plan->op, "rule-failed", FIELD_TEXT("rule", rule ? rule : ""),
			FIELD_TEXT("stage", "data"),
			FIELD_SLICE("peer", plan->facts.client.address),
			FIELD_SLICE("sender", plan->facts.sender), FIELD_ERROR(plan->op, err));
	addressee->decision.verdict = VERDICT_DEFER;
	addressee->decision.reply = SLICE("451 4.3.0 Temporary failure, try again later");
	addressee->decision.err = err;
}

static void decide(struct plan *plan, struct addressee addressee)
{
	struct delivery_recipient *recipient = &addressee.recipient;
	struct rule_decision *decision = &addressee.decision;
	const struct rule_recipient subject = {recipient->address, recipient->targets,
		recipient->is_relayed,
		.notify = smtp_parameter_value(recipient->parameters, SLICE("NOTIFY"))};
	size_t index = plan->count;
	bool is_junk = decision->is_junk;
	if (decision->verdict == VERDICT_ACCEPT && recipient->targets->kind != TARGET_ERROR)
		*decision = rules_decide(plan->run, &subject);
	decision->is_junk |= is_junk;
	if (decision->folder.len)
		recipient->folder = decision->folder;
	recipient->route = decision->route;
	recipient->flags = decision->flags;
	add(plan, &addressee);
	/* A redirect replaces the delivery to the original target. */
	if (decision->verdict == VERDICT_REDIRECT) {
		plan->addressees[index].decision.verdict = VERDICT_DISCARD;
		plan->addressees[index].is_replaced = true;
	}
	struct error *err = add_others(plan, &addressee, decision->redirects, false);
	if (!err && decision->verdict != VERDICT_DEFER)
		err = add_others(plan, &addressee, decision->copies, true);
	if (err)
		defer(plan, &plan->addressees[index], err);
}

/* Runs the spam and virus filters, and changes the mail as they ask. */
static struct scan_verdict scan(struct plan *plan)
{
	struct op *op = plan->op;
	const struct intake_request *request = plan->request;
	const struct rule_client *client = &request->client;
	struct delivery_mail *mail = request->mail;
	struct scan_verdict verdict = {0};
	struct ip_address address;
	if (plan->facts.is_dry_run || !is_scanned(request->rules, client->listener))
		return verdict;
	struct slice *recipients = ARENA_ARRAY(&op->arena, struct slice, request->recipient_count);
	for (size_t i = 0; i < request->recipient_count; i++)
		recipients[i] = request->recipients[i].address;
	plan_find_allowed_author(plan);
	const struct scan_request question = {
		.client_address =
			ip_address_parse(client->address, &address) ? client->address : SLICE(""),
		.helo = client->helo,
		.login = client->login,
		.sender = mail->sender,
		.recipients = recipients,
		.recipient_count = request->recipient_count,
		.id = slice_from_cstr(uuid_text(&op->arena, op->id)),
		.received_by_us = mail->received_by_us,
		.content = mail->content,
		.is_trusted = client->is_trusted,
		.tls_version = client->tls_version,
		.defers_spam_verdict = request->lifts_spam_verdict || plan->has_allowed_author ||
				       plan->may_have_allowed_author};
	scan_message(op, request->rules->options.scanners, &question, &verdict);
	plan->facts.is_spam_tested = verdict.is_spam_tested;
	plan->facts.spam_score = verdict.spam_score;
	plan->spam_reasons = verdict.spam_reasons;
	if (verdict.failure)
		plan->fault = verdict.failure;
	plan->is_stopped_by_filter =
		verdict.action >= SCAN_DISCARD || verdict.spam_action >= SCAN_DISCARD;
	if (verdict.action >= SCAN_DISCARD)
		return verdict;
	mail->content = verdict.content;
	if (!slice_equal(mail->sender, verdict.sender))
		mail->sender_owner = (struct address_owner){0};
	mail->sender = verdict.sender;
	mail->flags |= verdict.action == SCAN_JUNK ? QUEUE_IS_JUNK : 0;
	mail->spam_level = verdict.is_spam_tested ? (uint8_t)(1 + verdict.spam_percent) : 0;
	mail->virus_level = (uint8_t)verdict.virus_level;
	return verdict;
}

/* Turns the filters' verdict into a decision. VERDICT_ACCEPT leaves the recipient to the rules.
 * `address` is empty for a recipient that a filter has added. */
static struct rule_decision decision_of(const struct scan_verdict *verdict, struct slice address)
{
	if (verdict->action == SCAN_REFUSE)
		return (struct rule_decision){.reply = verdict->reply,
			.verdict = AT(verdict->reply, 0) == '4' ? VERDICT_DEFER : VERDICT_REJECT};
	for (size_t i = 0; i < verdict->rejection_count; i++)
		if (slice_equal(verdict->rejections[i].address, address))
			return (struct rule_decision){
				.verdict = VERDICT_REJECT, .reply = verdict->rejections[i].reply};
	bool is_discarded = verdict->action == SCAN_DISCARD;
	for (size_t i = 0; i < verdict->removed_count; i++)
		is_discarded |= slice_equal(verdict->removed[i], address);
	if (is_discarded)
		return (struct rule_decision){
			.verdict = VERDICT_DISCARD, .rule = "spam or virus filter"};
	if (verdict->action == SCAN_QUARANTINE)
		return (struct rule_decision){.verdict = VERDICT_STORE,
			.stored = {SLICE(REPOSITORY_QUARANTINE), verdict->reply}};
	return (struct rule_decision){0};
}

/* Applies the spam verdict that the filters have left to us, unless the author is allowed. */
static struct addressee judge_spam(
	struct plan *plan, const struct scan_verdict *verdict, struct addressee one)
{
	struct scan_verdict spam = {.action = verdict->spam_action, .reply = verdict->spam_reply};
	if (one.decision.verdict != VERDICT_ACCEPT)
		return one;
	one.allows_author = plan_allows_author(plan, &one.recipient);
	if (one.allows_author)
		return one;
	if (plan->may_have_allowed_author && spam.action >= SCAN_DISCARD)
		spam = (struct scan_verdict){.action = SCAN_REFUSE,
			.reply = SLICE(
				"451 4.7.1 The sender cannot be checked now; try again later")};
	one.decision = decision_of(&spam, SLICE_NONE);
	one.decision.is_junk = spam.action == SCAN_JUNK;
	return one;
}

static void decide_targets(
	struct plan *plan, const struct scan_verdict *verdict, struct addressee addressee)
{
	const struct delivery_recipient given = addressee.recipient;
	addressee.recipient.target_count = 1;
	addressee.recipient.is_partial |= given.target_count > 1;
	for (size_t i = 0; i < given.target_count; i++) {
		addressee.recipient.targets = &given.targets[i];
		decide(plan, judge_spam(plan, verdict, addressee));
	}
}

/* Marks the recipients that a filter has removed, and returns the first. NULL: there is none. */
static const struct addressee *mark_replaced(struct plan *plan, const struct scan_verdict *verdict)
{
	const struct addressee *first = NULL;
	for (struct addressee *one = plan->addressees; one < plan->addressees + plan->count;
		one++) {
		if (decision_of(verdict, one->recipient.address).verdict != VERDICT_DISCARD)
			continue;
		one->is_replaced = true;
		first = first ? first : one;
	}
	return first;
}

/* If a filter has removed recipients, the added recipients replace them, and a failure is reported
 * to the sender. Otherwise the added recipients are copies, which share the reply of the last
 * recipient. */
static void add_from_filters(struct plan *plan, const struct scan_verdict *verdict)
{
	if (!verdict->added_count || verdict->action >= SCAN_DISCARD || !plan->count)
		return;
	const struct addressee *replaced = mark_replaced(plan, verdict);
	const struct addressee model = replaced ? *replaced : plan->addressees[plan->count - 1];
	for (size_t i = 0; i < verdict->added_count; i++) {
		struct addressee added = {.recipient = model.recipient,
			.decision = decision_of(verdict, SLICE_NONE),
			.outcome = {.given = model.outcome.given, .is_copy = !replaced}};
		struct delivery_recipient resolved;
		struct error *err = resolve(plan, verdict->added[i], &resolved);
		if (err) {
			defer(plan, &added, err);
			add(plan, &added);
			return;
		}
		added.recipient = resolved;
		if (replaced)
			added.recipient.parameters = model.recipient.parameters;
		decide_targets(plan, verdict, added);
	}
}

void plan_make(struct plan *plan)
{
	const struct intake_request *request = plan->request;
	struct delivery_mail *mail = request->mail;
	struct rule_facts *facts = &plan->facts;
	facts->signed_content =
		request->signed_content.len ? request->signed_content : mail->content;
	facts->client = request->client;
	facts->sender = mail->sender;
	facts->auth = request->auth;
	struct scan_verdict verdict = {.action = SCAN_REFUSE, .reply = plan_charge(plan)};
	if (!verdict.reply.len)
		verdict = scan(plan);
	facts->smime = smime_fields_renew(plan->op, &mail->received_by_us, &mail->content);
	facts->id = plan->op->id;
	facts->sender = mail->sender; /* a milter may have changed it */
	facts->recipient_count = request->recipient_count;
	facts->priority = mail->priority;
	facts->size = mail->content.len;
	facts->received_by_us = mail->received_by_us;
	facts->content = mail->content;
	plan->run = rules_begin(plan->op, request->rules, STAGE_DATA, facts);
	for (size_t i = 0; i < request->recipient_count; i++) {
		const struct delivery_recipient *given = &request->recipients[i];
		if (intake_first_mention(request, i) == i)
			decide_targets(plan, &verdict,
				(struct addressee){.recipient = *given,
					.outcome.given = i,
					.decision = decision_of(&verdict, given->address)});
	}
	add_from_filters(plan, &verdict);
	plan_protect(plan);
}
