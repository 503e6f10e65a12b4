/* Asks the administrator's rules at each step of a session. */

#include <stdlib.h>

#include "base/log.h"
#include "front/smtp/smtp_private.h"
#include "mta/intake/admission.h"

#define FIRINGS_KEPT 16

/* Rules that fire before a mail has its id are kept for its trace. */
struct smtp_firings {
	struct arena arena;
	struct {
		struct rule_firing firing;
		struct slice recipient;
	} items[FIRINGS_KEPT];
	size_t count;
};

static void keep_firings(
	struct smtp_firings **firings, const struct rule_firing *fired, struct slice recipient)
{
	if (fired && !*firings) {
		*firings = HEAP_NEW(struct smtp_firings);
		arena_init(&(*firings)->arena);
	}
	for (struct smtp_firings *kept = *firings; fired && kept->count < FIRINGS_KEPT;
		fired = fired->next, kept->count++) {
		struct arena *arena = &kept->arena;
		kept->items[kept->count].firing = (struct rule_firing){fired->stage,
			arena_printf(arena, "%s", fired->rule),
			arena_printf(arena, "%s", fired->actions), arena_dup(arena, fired->match)};
		kept->items[kept->count].recipient = arena_dup(arena, recipient);
	}
}

void smtp_firings_free(struct smtp_firings *firings)
{
	if (firings)
		arena_done(&firings->arena);
	free(firings);
}

void smtp_trace_firings(struct op *op, const struct smtp *smtp)
{
	const struct smtp_firings *all[] = {smtp->firings, smtp->envelope->firings};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		for (size_t k = 0; all[i] && k < all[i]->count; k++)
			rules_trace(
				op->id, 0, &all[i]->items[k].firing, all[i]->items[k].recipient);
}

struct error *smtp_describe_client(struct op *op, struct smtp *smtp, struct rule_client *ret_client)
{
	if (!smtp->login && !uuid_is_nil(smtp->account.uuid)) {
		struct slice address;
		struct error *err = account_address(
			op, smtp->service->delivery.accounts, smtp->account, &address);
		if (err)
			return op_fail(op, ERR_UNAVAILABLE, "look up the client's account: %s",
				error_chain(&op->arena, err));
		smtp->login = heap_cstr(address);
	}
	*ret_client = (struct rule_client){
		.listener = slice_from_cstr(session_protocol(smtp->session)->name),
		.address = slice_from_cstr(session_peer(smtp->session)),
		.helo = slice_from_cstr(smtp->hello),
		.login = slice_from_cstr(smtp->login),
		.tls_version = slice_from_cstr(session_tls_version(smtp->session)),
		.is_tls = session_is_tls(smtp->session),
		.is_gateway = smtp_is_gateway(smtp),
		.is_trusted = smtp->login || smtp_is_trusted(smtp)};
	return NULL;
}

enum lane smtp_greeting_lane(const void *context)
{
	const struct smtp_service *service = context;
	return rules_may_wait(service->rules, STAGE_CONNECT) ? LANE_DELIVER : LANE_QUICK;
}

bool smtp_moves_for_rules(struct smtp *smtp, struct command *command, enum rule_stage stage)
{
	if (command->lane == LANE_DELIVER || !rules_may_wait(smtp->service->rules, stage))
		return false;
	command->lane = LANE_DELIVER;
	return true;
}

struct slice smtp_ask_rules(struct op *op, struct smtp *smtp, enum rule_stage stage,
	const struct delivery_recipient *recipient)
{
	if (!rules_exist(smtp->service->rules, stage))
		return SLICE_NONE;
	struct envelope *envelope = stage >= STAGE_MAIL ? smtp->envelope : NULL;
	struct rule_facts facts = {.id = op->id};
	struct error *err = smtp_describe_client(op, smtp, &facts.client);
	if (err) {
		log_warn(op, "mail-refused", FIELD_TEXT("peer", session_peer(smtp->session)),
			FIELD_ERROR(op, err));
		smtp_count(op, smtp, err);
		return stage == STAGE_AUTH ? SLICE("454 4.7.0 Temporary failure, try again later")
					   : SLICE("451 4.3.0 Temporary failure, try again later");
	}
	if (envelope) {
		facts.sender = envelope->sender;
		facts.size = envelope->given.declared_size;
		facts.recipient_count = envelope->recipient_count + 1;
	}
	const struct rule_decision decision =
		admission_ask_rules(op, smtp->service->rules, stage, &facts, recipient);
	if (decision.err)
		smtp_count(op, smtp, decision.err);
	keep_firings(envelope ? &envelope->firings : &smtp->firings, decision.fired,
		recipient ? recipient->address : SLICE_NONE);
	/* The reply to AUTH gets no id, which would distinguish a refused login from a wrong
	 * password. */
	if (!decision.reply.len || stage == STAGE_AUTH)
		return decision.reply;
	/* A refusal of HELO is not logged. */
	if (decision.rule && stage != STAGE_HELO) {
		smtp->refusing_rule = decision.rule;
		smtp->drop_list_owner = decision.drop_list_owner;
	}
	return slice_printf(&op->arena, SLICE_FMT " (%s)", SLICE_ARG(decision.reply),
		uuid_text(&op->arena, op->id));
}

enum step smtp_refuse_by_rule(struct smtp *smtp, struct slice reply)
{
	if (AT(reply, 0) == '5' && smtp_counts_refusals(smtp))
		return smtp_refuse(smtp, SLICE_FMT, SLICE_ARG(reply));
	smtp_reply(smtp, SLICE_FMT, SLICE_ARG(reply));
	return STEP_DONE;
}
