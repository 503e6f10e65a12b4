/* Checks of recipients and content that every way of entering mail shares. */

#include "mta/intake/admission.h"

#include "base/clock.h"
#include "users/directory/addresses/srs.h"
#include "users/directory/unknown.h"
#include "mta/envelope/smtp_config.h"
#include "mta/limits/counter.h"
#include "format/header.h"
#include "mta/intake/dsn_request.h"

struct rule_decision admission_ask_rules(struct op *op, struct rules *rules, enum rule_stage stage,
	const struct rule_facts *facts, const struct delivery_recipient *recipient)
{
	struct arena *arena = &op->arena;
	struct rule_recipient subject = {0};
	if (recipient)
		subject = (struct rule_recipient){recipient->address,
			recipient->target_count == 1 ? recipient->targets : NULL,
			recipient->is_relayed,
			.notify = smtp_parameter_value(recipient->parameters, SLICE("NOTIFY"))};
	struct rule_run *run = rules_begin(op, rules, stage, facts);
	const struct rule_decision made = rules_decide(run, recipient ? &subject : NULL);
	const struct rule_decision decision = {.verdict = made.verdict,
		.rule = made.rule ? arena_printf(arena, "%s", made.rule) : NULL,
		.drop_list_owner = made.drop_list_owner,
		.reply = arena_dup(arena, made.reply),
		.err = made.err,
		.fired = made.fired};
	/* Copy the rules' names, because a reload may free them once the run has ended. */
	for (struct rule_firing *fired = decision.fired; fired; fired = fired->next)
		fired->rule = arena_printf(arena, "%s", fired->rule);
	rules_end(run, decision.verdict == VERDICT_DEFER);
	return decision;
}

struct error *admission_reserve_memory(struct op *op, uint64_t tenant, uint64_t message_size,
	struct memory_reservation *ret_reservation)
{
	uint64_t began_ns = clock_monotonic_ns();
	if (!memory_reserve(
		    ret_reservation, MEMORY_INCOMING, tenant, message_size, MEMORY_CLIENT_WAIT_NS))
		return op_fail(op, ERR_UNAVAILABLE,
			"too much large mail is being processed; see smtp.memory_budget");
	if (op->deadline_ns)
		op->deadline_ns += clock_monotonic_ns() - began_ns;
	return NULL;
}

static bool is_going_round(struct slice header)
{
	struct header_field field;
	uint64_t hops = 0;
	while (header_next(&header, &field))
		hops += slice_equal_nocase(field.name, SLICE("Received"));
	return hops > smtp_config.max_hops;
}

const char *admission_content_refusal(struct slice content)
{
	struct slice header = slice_range(content, 0, header_length(content));
	const struct header_limits limits = {.fields = (size_t)smtp_config.max_header_fields,
		.bytes = (size_t)smtp_config.max_header_bytes};
	if (!header_is_within(header, limits))
		return "552 5.3.4 Message header too large";
	if (is_going_round(header))
		return "554 5.4.6 Mail loop detected: too many Received fields";
	return NULL;
}

/* Refuses a recipient whose mailbox is already full at RCPT, which is cheaper than after DATA. The
 * append makes the binding check. Only the append considers the message's size, because an earlier
 * attempt may have stored the message already. An alias is accepted if any of its targets has room;
 * the full ones then fail at delivery. */
static struct error *check_quota(struct op *op, const struct delivery_service *service,
	const struct delivery_target *targets, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		bool has_room = targets[i].kind == TARGET_OUTSIDE || targets[i].is_away;
		if (targets[i].kind == TARGET_ACCOUNT && !has_room)
			TRY(delivery_has_room(op, service, targets[i].account, 0, &has_room));
		if (has_room)
			return NULL;
	}
	return op_fail(op, ERR_LIMIT, "Mailbox full");
}

static struct slice mapped_refusal(const struct delivery_recipient *recipient)
{
	for (size_t i = 0; i < recipient->target_count; i++)
		if (recipient->targets[i].kind != TARGET_ERROR)
			return SLICE_NONE;
	return recipient->target_count ? recipient->targets[0].reply : SLICE_NONE;
}

/* Asks the inner server about the recipient. A node with a blank store knows no users, so it asks
 * about its own users too, and the inner server would refuse them permanently. confirm_refusal()
 * defers the mail in that case. */
static struct error *ask_inner_server(struct op *op, const struct delivery_service *service,
	const struct delivery_recipient *recipient, struct slice *ret_refusal)
{
	struct error *err = service->ask_inner_server(
		op, service->prober, recipient->targets->address, ret_refusal);
	if (err && err->kind == ERR_NOT_FOUND && service->confirm_refusal)
		TRY(service->confirm_refusal(op, mail_store_engine(service->store)));
	return err;
}

struct blocking {
	struct rules *rules;
	struct slice sender;
};

static struct error *is_blocked(
	struct op *op, const void *context, struct account_id user, bool *ret_is)
{
	const struct blocking *blocking = context;
	return rules_user_blocks(op, blocking->rules, user, blocking->sender, ret_is);
}

struct error *admission_resolve(struct op *op, const struct delivery_service *service,
	struct slice sender, bool may_relay, struct delivery_recipient *recipient)
{
	const struct blocking blocking = {service->rules, sender};
	const struct writer writer = recipient->writer;
	if (rules_apply_drop_lists(service->rules))
		recipient->writer =
			(struct writer){writer.kind, writer.account, is_blocked, &blocking};
	recipient->has_null_sender = !sender.len;
	struct error *err = delivery_resolve(op, service, may_relay, recipient);
	recipient->writer = writer;
	return err;
}

struct error *admission_check_recipient(struct op *op, const struct delivery_service *service,
	struct slice sender, bool may_relay, struct delivery_recipient *recipient,
	struct slice *ret_refusal)
{
	*ret_refusal = SLICE_NONE;
	struct error *err = admission_resolve(op, service, sender, may_relay, recipient);
	if (err && (err->kind == ERR_DENIED || err->kind == ERR_NOT_FOUND) &&
		service->confirm_refusal)
		TRY(service->confirm_refusal(op, mail_store_engine(service->store)));
	if (err && err->kind == ERR_DENIED) {
		TRY(directory_confirm_foreign(op, service->accounts, recipient->address));
		return op_fail(op, ERR_DENIED, "Relay access denied");
	}
	if (err && err->kind == ERR_NOT_FOUND)
		return op_fail(op, ERR_NOT_FOUND, "Unknown recipient");
	if (err && strcmp(err->message, GROUP_TOO_LARGE) == 0) {
		*ret_refusal = SLICE("451 4.5.3 The group is too large: " GROUP_TOO_LARGE);
		return NULL;
	}
	TRY(err);
	if (recipient->target_count == 1 && recipient->targets->is_away && service->ask_old_server)
		return service->ask_old_server(
			op, service->prober, recipient->targets->address, ret_refusal);
	if (recipient->target_count == 1 && service->ask_inner_server &&
		delivery_inbound_route(op, service, recipient->targets).len)
		return ask_inner_server(op, service, recipient, ret_refusal);
	*ret_refusal = mapped_refusal(recipient);
	return ret_refusal->len
		       ? NULL
		       : check_quota(op, service, recipient->targets, recipient->target_count);
}

struct error *admission_check_abuse(struct op *op, const struct delivery_service *service,
	struct account_id login, struct slice sender, size_t accepted,
	const struct delivery_recipient *recipient, struct slice *ret_refusal)
{
	*ret_refusal = SLICE_NONE;
	if (!service->queue)
		return NULL;
	if (sender.len && !recipient->is_relayed && srs_is_address(recipient->address))
		*ret_refusal = SLICE("550 5.7.1 This address accepts only bounces");
	else if (!ID_IS_NIL(login) && service->sent)
		return sent_counter_check(op, service->sent, login, accepted + 1, ret_refusal);
	return NULL;
}
