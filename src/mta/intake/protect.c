/* Changes a plan so that strangers cannot use the server to reach others, and charges what a user
 * sends to their daily limit. */

#include "base/log.h"
#include "base/metric.h"
#include "format/header.h"
#include "mta/envelope/safeguards.h"
#include "mta/intake/dsn_request.h"
#include "mta/intake/plan.h"
#include "mta/limits/counter.h"
#include "mta/limits/suspicion.h"
#include "mta/repository/repository.h"
#include "users/directory/moving/residence.h"
#include "users/directory/tenants/tenants.h"

METRIC_COUNTER(withheld, "forwards_withheld_total",
	"Forwards to other domains that were withheld because the mail is junk or forged");

#define TEMPORARY_FAILURE SLICE("451 4.3.0 Temporary failure, try again later")

/* Charges the login's tenant. Unlike a login's limit, a tenant's limit counts the targets that the
 * recipients expand to. */
static struct error *charge_tenant(struct plan *plan, struct slice *ret_refusal)
{
	const struct intake_request *request = plan->request;
	struct accounts *accounts = plan->service->accounts;
	struct slice login = request->mail->login, tenant;
	uint64_t outside = 0;
	if (!login.len)
		TRY(account_address(plan->op, accounts, request->mail->submitter, &login));
	TRY(tenant_of(plan->op, accounts, login, &tenant));
	for (size_t i = 0; tenant.len && i < request->recipient_count; i++)
		TRY(tenant_count_outside(plan->op, accounts, tenant,
			delivery_local_address(&request->recipients[i]),
			request->recipients[i].targets, request->recipients[i].target_count,
			&outside));
	return sent_counter_charge_tenant(
		plan->op, plan->service->sent, tenant, outside, &plan->tenant_charge, ret_refusal);
}

/* Counts the submission before the mail is queued, so that the mail which sets the brake is held
 * too. */
static void count_for_brake(const struct plan *plan)
{
	const struct intake_request *request = plan->request;
	size_t outside = 0;
	for (size_t i = 0; i < request->recipient_count; i++)
		outside += request->recipients[i].is_relayed;
	suspicion_count_submission(plan->op, plan->service->accounts, request->mail->submitter,
		request->client.address, outside);
}

struct slice plan_charge(struct plan *plan)
{
	const struct delivery_service *service = plan->service;
	struct account_id login = plan->request->mail->submitter;
	struct slice refusal = SLICE_NONE;
	if (ID_IS_NIL(login) || !service->sent || !service->queue || plan->facts.is_dry_run)
		return refusal;
	struct error *err = sent_counter_charge(
		plan->op, service->sent, login, SENT_OWN, plan->request->recipient_count, &refusal);
	plan->is_charged = !err && !refusal.len;
	if (plan->is_charged)
		err = charge_tenant(plan, &refusal);
	if (err)
		log_warn(plan->op, "mail-refused",
			FIELD_SLICE("peer", plan->request->client.address),
			FIELD_ERROR(plan->op, err));
	if (err)
		plan->fault = err;
	else if (!refusal.len)
		count_for_brake(plan);
	return err ? TEMPORARY_FAILURE : refusal;
}

void plan_refund(const struct plan *plan)
{
	sent_counter_refund_tenant(plan->op, plan->service->sent, plan->tenant_charge);
	if (plan->is_charged)
		sent_counter_refund(plan->op, plan->service->sent, plan->request->mail->submitter,
			SENT_OWN, plan->request->recipient_count);
}

/* Returns the addressee for the forwarding user's own mailbox under the same recipient, or NULL. */
static struct addressee *find_mailbox(struct plan *plan, const struct addressee *forward)
{
	for (struct addressee *one = plan->addressees; one < plan->addressees + plan->count; one++)
		if (one->outcome.given == forward->outcome.given && !one->outcome.is_copy &&
			one->recipient.targets->kind == TARGET_ACCOUNT &&
			ID_EQUAL(one->recipient.targets->account,
				forward->recipient.targets->account))
			return one;
	return NULL;
}

static void defer(struct plan *plan, struct addressee *one, struct error *err)
{
	log_warn(plan->op, "mail-refused", FIELD_SLICE("peer", plan->request->client.address),
		FIELD_ERROR(plan->op, err));
	one->decision.err = err;
	one->decision.verdict = VERDICT_DEFER;
	one->decision.reply = TEMPORARY_FAILURE;
}

/* Gives the mail to the user who would have forwarded it, and returns that addressee. */
static struct addressee *keep_in_mailbox(
	struct plan *plan, struct addressee *forward, const char *setting)
{
	struct accounts *accounts = plan->service->accounts;
	struct addressee *mailbox = find_mailbox(plan, forward);
	if (mailbox) {
		forward->is_replaced = true;
		forward->decision.verdict = VERDICT_DISCARD;
		forward->decision.rule = setting;
		return mailbox;
	}
	struct delivery_target *target = ARENA_NEW(&plan->op->arena, struct delivery_target);
	struct residence user = {0};
	target->account = forward->recipient.targets->account;
	struct error *err = account_address(plan->op, accounts, target->account, &target->address);
	if (!err)
		err = residence_get(plan->op, accounts, target->address, &user);
	if (err) {
		defer(plan, forward, err);
		return forward;
	}
	target->is_away = lives_on_old_server(user.state);
	forward->recipient.targets = target;
	forward->recipient.route = SLICE_NONE;
	return forward;
}

/* Junk and forged mail never goes to an inner server, whatever the settings, because mail that
 * returns from there is trusted. Forged mail from a trusted client is such returned mail: see
 * inner_server.h. */
static bool is_withheld(struct plan *plan, const struct addressee *one, unsigned flags)
{
	const struct delivery_target *target = one->recipient.targets;
	if (target->kind != TARGET_OUTSIDE)
		return false;
	if (delivery_inbound_route(plan->op, plan->service, target).len)
		return flags & (QUEUE_IS_JUNK | QUEUE_HAS_FORGED_AUTHOR);
	if (plan->request->client.is_trusted && flags & QUEUE_HAS_FORGED_AUTHOR)
		return true;
	return !one->recipient.is_relayed && !mail_may_be_forwarded(flags);
}

/* A copy or a redirect by a rule is the administrator's own decision, and is left alone. */
static void withhold_forward(struct plan *plan, struct addressee *one)
{
	const struct delivery_target *target = one->recipient.targets;
	unsigned flags = plan->request->mail->flags | (one->decision.is_junk ? QUEUE_IS_JUNK : 0);
	if (one->decision.verdict != VERDICT_ACCEPT || !is_withheld(plan, one, flags))
		return;
	struct slice reason = flags & QUEUE_HAS_FORGED_AUTHOR
				      ? SLICE("not forwarded: it fails DMARC for a local domain")
				      : SLICE("not forwarded: it is junk");
	if (!plan->facts.is_dry_run) {
		metric_add(&withheld, 1);
		log_info(plan->op, "forward-withheld",
			FIELD_SLICE("recipient", one->recipient.address),
			FIELD_SLICE("target", target->address), FIELD_SLICE("reason", reason));
	}
	if (!ID_IS_NIL(target->account)) {
		keep_in_mailbox(plan, one, "outbound.withhold_junk")->decision.is_junk = true;
		return;
	}
	one->decision.verdict = VERDICT_STORE;
	one->decision.stored = (struct rule_storing){SLICE(REPOSITORY_QUARANTINE), reason};
}

/* Applies the drop lists that RCPT could not check, because the address has several targets. The
 * other targets get the mail, so the mail cannot be refused, and a bounce would show who is in the
 * group. A script's redirect has passed no RCPT. A redirect with one target is refused, so that the
 * script's owner keeps the mail. */
static void apply_drop_lists(struct plan *plan, struct addressee *one)
{
	const struct rule_recipient recipient = {one->recipient.address, one->recipient.targets};
	const bool is_redirect = plan->request->mail->forwarder.len;
	struct rules *rules = is_redirect ? plan->service->rules : plan->request->rules;
	bool is_dropped;
	if (!(one->recipient.is_partial || is_redirect) ||
		one->decision.verdict != VERDICT_ACCEPT ||
		recipient.target->kind != TARGET_ACCOUNT || !rules_apply_drop_lists(rules))
		return;
	struct error *err = rules_drop_lists_deny(
		plan->op, rules, plan->request->mail->sender, &recipient, &is_dropped);
	if (err) {
		defer(plan, one, err);
	} else if (is_dropped) {
		one->decision.verdict =
			one->recipient.is_partial ? VERDICT_DISCARD : VERDICT_REJECT;
		one->decision.rule = RULE_OF_DROP_LISTS;
		one->decision.reply = DROPPED_REPLY;
		/* A bounce would tell the sender where the mail is redirected to. */
		if (is_redirect)
			one->recipient.parameters = SLICE("NOTIFY=NEVER");
	}
}

/* A bounce of mail that a user has forwarded would go to the target that has just refused that
 * mail, and be lost. So the bounce stays in the user's mailbox. It is recognised by the
 * Delivered-To field in the returned header. */
static void keep_bounce_of_forward(struct plan *plan, struct addressee *one)
{
	const struct delivery_mail *mail = plan->request->mail;
	const struct delivery_target *target = one->recipient.targets;
	if (mail->sender.len || target->kind != TARGET_OUTSIDE || ID_IS_NIL(target->account) ||
		one->decision.verdict != VERDICT_ACCEPT)
		return;
	const struct slice body = slice_from(mail->content, header_length(mail->content));
	if (slice_find(body, SLICE("\nDelivered-To: ")) < body.len)
		keep_in_mailbox(plan, one, "bounce of forwarded mail");
}

struct error *plan_has_copy(const struct plan *plan, struct account_id account, bool *ret_has)
{
	*ret_has = false;
	for (const struct addressee *one = plan->addressees; one < plan->addressees + plan->count;
		one++)
		if (one->decision.verdict == VERDICT_ACCEPT &&
			one->recipient.targets->kind == TARGET_ACCOUNT &&
			ID_EQUAL(one->recipient.targets->account, account))
			return delivery_has_room(plan->op, plan->service, account,
				plan->request->mail->content.len, ret_has);
	return NULL;
}

/* Predicts whether the forwarding user also gets a copy. After an error the copy counts as missing,
 * which at worst stores a refused forward twice. */
static void predict_copy(struct plan *plan, struct addressee *one)
{
	const struct delivery_target *target = one->recipient.targets;
	bool has_copy;
	if (target->kind == TARGET_OUTSIDE && !ID_IS_NIL(target->account) &&
		!plan->facts.is_dry_run)
		one->recipient.forwarder_has_copy =
			!plan_has_copy(plan, target->account, &has_copy) && has_copy;
}

static enum sent_kind kind_of_forward(const struct plan *plan, const struct addressee *one)
{
	return ID_EQUAL(one->recipient.targets->account, plan->request->mail->submitter)
		       ? SENT_OWN
		       : SENT_FORWARDED;
}

static void charge_forward(struct plan *plan, struct addressee *one)
{
	const struct delivery_target *target = one->recipient.targets;
	struct slice refusal;
	if (target->kind != TARGET_OUTSIDE || ID_IS_NIL(target->account) ||
		one->decision.verdict != VERDICT_ACCEPT || !plan->service->sent ||
		plan->facts.is_dry_run)
		return;
	struct error *err = sent_counter_charge(plan->op, plan->service->sent, target->account,
		kind_of_forward(plan, one), 1, &refusal);
	if (err)
		defer(plan, one, err);
	else if (refusal.len)
		keep_in_mailbox(plan, one, "outbound.daily_recipients")->is_over_limit = true;
	else
		one->is_charged = true;
}

void plan_refund_forwards(const struct plan *plan)
{
	for (const struct addressee *one = plan->addressees; one < plan->addressees + plan->count;
		one++)
		if (one->is_charged && one->outcome.kind == OUTCOME_REFUSED)
			sent_counter_refund(plan->op, plan->service->sent,
				one->recipient.targets->account, kind_of_forward(plan, one), 1);
}

/* A user blocks the address that the mail shows, which is often not its envelope sender. Anyone can
 * write a From field, so such mail goes to Junk and is not refused. */
static void junk_blocked_author(struct plan *plan, struct addressee *one, struct slice author)
{
	const struct delivery_target *target = one->recipient.targets;
	bool is_blocked;
	if (!author.len || one->decision.verdict != VERDICT_ACCEPT ||
		target->kind != TARGET_ACCOUNT)
		return;
	struct error *err = rules_user_blocks(
		plan->op, plan->request->rules, target->account, author, &is_blocked);
	if (err)
		defer(plan, one, err);
	else
		one->decision.is_junk |= is_blocked;
}

void plan_protect(struct plan *plan)
{
	bool is_stranger = client_is_stranger(&plan->request->client);
	const struct slice author =
		rules_apply_drop_lists(plan->request->rules) ? plan_only_author(plan) : SLICE_NONE;
	for (struct addressee *one = plan->addressees; one < plan->addressees + plan->count;
		one++) {
		struct delivery_recipient *recipient = &one->recipient;
		if (is_stranger || recipient->is_partial)
			recipient->parameters = dsn_without_success(
				&plan->op->arena, recipient->parameters, recipient->is_partial);
		struct error *err = plan_check_crossing(plan, one);
		if (err)
			defer(plan, one, err);
		apply_drop_lists(plan, one);
		junk_blocked_author(plan, one, author);
		withhold_forward(plan, one);
		keep_bounce_of_forward(plan, one);
		predict_copy(plan, one);

		charge_forward(plan, one);
	}
}
