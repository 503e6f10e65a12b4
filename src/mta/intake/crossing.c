/* Mail that one tenant passes on to another enters that tenant as it would from another server.
 * Aliases, forwards and scripts all come through here. */

#include "format/header.h"
#include "mta/intake/plan.h"
#include "mta/mailauth/authors.h"
#include "mta/mailauth/inbound.h"
#include "mta/rules/rule.h"
#include "users/directory/tenants/tenants.h"

/* Checks the sender and the forwarder against the drop lists. Between separate servers, the
 * forwarder would have rewritten the sender, so both addresses count. */
static struct error *check_drop_lists(
	struct plan *plan, struct addressee *one, struct slice forwarder, struct slice entered)
{
	const struct rule_recipient recipient = {entered, one->recipient.targets};
	const struct slice senders[] = {plan->request->mail->sender, forwarder};
	bool is_dropped = false;
	for (size_t i = 0; i < ARRAY_SIZE(senders) && !is_dropped; i++)
		TRY(rules_drop_lists_deny(
			plan->op, plan->service->rules, senders[i], &recipient, &is_dropped));
	if (is_dropped)
		one->decision = (struct rule_decision){
			.verdict = VERDICT_REJECT, .rule = "drop list", .reply = DROPPED_REPLY};
	return NULL;
}

static bool is_edited(struct slice content)
{
	struct header_field field;
	return header_find(
		slice_range(content, 0, header_length(content)), SLICE(SIEVE_EDITED_FIELD), &field);
}

/* A tenant can vouch for its own domains, as it could by SPF on another server. */
static struct error *owns_authors(struct plan *plan, struct slice forwarder, bool *ret_owns)
{
	struct op *op = plan->op;
	struct accounts *accounts = plan->service->accounts;
	const struct split_message message =
		message_split(&op->arena, plan->request->mail->content);
	const struct authors authors = authors_find(op, &message);
	*ret_owns = !authors.is_incomplete;
	for (size_t i = 0; i < authors.count && *ret_owns; i++) {
		bool is_here, is_foreign;
		TRY(domain_is_hosted_here(op, accounts, authors.domains[i], &is_here));
		TRY(tenants_differ(op, accounts, forwarder, authors.domains[i], &is_foreign));
		*ret_owns = is_here && !is_foreign;
	}
	return NULL;
}

/* Authenticates the mail as if it came from a client that no SPF record names. Only a signature
 * that has survived the edit can then authenticate the author. */
static struct error *check_as_stranger(struct plan *plan)
{
	const struct inbound_mail mail = {.resolver = plan->service->rules->options.resolver,
		.server_name = slice_from_cstr(plan->service->server_name),
		.client_address = SLICE("0.0.0.0"),
		.helo = SLICE("[0.0.0.0]"),
		.content = plan->request->mail->content,
		.is_local_domain = domain_is_hosted_here,
		.context = plan->service->accounts};
	struct inbound_verdict *verdict = ARENA_NEW(&plan->op->arena, struct inbound_verdict);
	TRY(inbound_check(plan->op, &mail, verdict));
	plan->as_stranger = verdict;
	return NULL;
}

static struct error *check_edited(struct plan *plan, struct addressee *one, struct slice forwarder)
{
	bool is_own;
	if (!mailauth_config.mx_checks || !is_edited(plan->request->mail->content))
		return NULL;
	TRY(owns_authors(plan, forwarder, &is_own));
	if (is_own)
		return NULL;
	if (!plan->as_stranger)
		TRY(check_as_stranger(plan));

	const struct inbound_verdict *verdict = plan->as_stranger;
	one->decision.is_junk |= verdict->action == INBOUND_JUNK;
	if (verdict->action == INBOUND_REFUSE)
		one->decision = (struct rule_decision){.reply = verdict->reply,
			.verdict = AT(verdict->reply, 0) == '4' ? VERDICT_DEFER : VERDICT_REJECT};
	return NULL;
}

static struct error *check(
	struct plan *plan, struct addressee *one, struct slice forwarder, struct slice entered)
{
	bool crosses = false;
	if (forwarder.len && entered.len && one->decision.verdict == VERDICT_ACCEPT)
		TRY(tenants_differ(
			plan->op, plan->service->accounts, forwarder, entered, &crosses));
	if (!crosses)
		return NULL;
	TRY(check_drop_lists(plan, one, forwarder, entered));
	return one->decision.verdict == VERDICT_ACCEPT ? check_edited(plan, one, forwarder) : NULL;
}

struct error *plan_check_crossing(struct plan *plan, struct addressee *one)
{
	const struct delivery_mail *mail = plan->request->mail;
	const struct delivery_target *target = one->recipient.targets;
	if (!plan->service->rules || target->kind == TARGET_ERROR)
		return NULL;

	/* The user may have just been removed. The mail must still be sent. */
	struct slice owner = mail->forwarder;
	if (!owner.len && !ID_IS_NIL(mail->script_owner)) {
		struct error *err = account_address(
			plan->op, plan->service->accounts, mail->script_owner, &owner);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	TRY(check(plan, one, owner, delivery_local_address(&one->recipient)));
	return target->kind == TARGET_ACCOUNT ? check(plan, one, target->via, target->address)
					      : NULL;
}
