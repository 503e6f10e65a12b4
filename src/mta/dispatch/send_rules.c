/* The send stage. The mail has been accepted, so if a rule can never be applied to it, it goes to
 * the errors repository. */

#include "mta/dispatch/send_rules.h"

#include "base/clock.h"
#include "base/log.h"
#include "mta/envelope/ownership.h"

struct sending {
	struct op *op;
	struct mail_store *store;
	struct accounts *accounts;
	struct queue_attempt *attempt;
	struct rule_facts facts;
	struct rule_decision *decisions; /* one for each recipient */
	bool *is_taken;
};

static void set_result(struct queue_recipient *recipient, enum queue_state state,
	struct slice status, struct slice reply)
{
	recipient->state = state;
	recipient->status = status;
	recipient->reply = reply;
	recipient->peer = SLICE_NONE;
	recipient->is_peer_reply = false;
}

static void set_all(const struct send_batch *batch, enum queue_state state, struct slice status,
	struct slice reply)
{
	for (size_t i = 0; i < batch->count; i++)
		set_result(batch->recipients[i], state, status, reply);
}

struct rule_facts queued_facts(const struct queue_item *item, struct slice content)
{
	const struct queue_envelope *envelope = &item->envelope;
	return (struct rule_facts){.id = item->id,
		.client = {.login = envelope->login,
			.is_trusted = envelope->flags & QUEUE_MAY_SIGN},
		.sender = envelope->sender,
		.size = content.len,
		.content = content,
		.priority = envelope->priority - QUEUE_PRIORITY_NORMAL,
		.is_released = envelope->flags & QUEUE_IS_RELEASED};
}

struct repository_recipient queued_recipient_to_keep(const struct queue_recipient *recipient)
{
	return (struct repository_recipient){.address = recipient->address,
		.is_relayed = uuid_is_nil(recipient->account),
		.tenant = recipient->owner.tenant};
}

struct error *keep_queued(struct op *op, struct mail_store *store, struct accounts *accounts,
	const struct queue_item *item, const struct send_batch *batch, struct rule_storing where)
{
	struct repository_recipient *recipients =
		ARENA_ARRAY(&op->arena, struct repository_recipient, batch->count);
	for (size_t i = 0; i < batch->count; i++) {
		recipients[i] = queued_recipient_to_keep(batch->recipients[i]);
		recipients[i].parameters = batch->recipients[i]->parameters;
		recipients[i].route = batch->route;
	}

	struct repository_mail mail = {.envelope = {.sender = item->group.sender,
					       .parameters = item->envelope.parameters,
					       .flags = item->envelope.flags,
					       .protocol = SLICE("queue"),
					       .login = item->envelope.login,
					       .reason = where.reason,
					       .arrived_us = queue_item_arrived_us(item)},
		.recipients = recipients,
		.recipient_count = batch->count,
		.received_by_us = item->group.header,
		.content = batch->content};
	/* The queue records no tenant for a rewritten sender, but that sender's domain belonged to
	 * the tenant that forwarded the mail. */
	struct address_owner owner = item->sender_owner;
	if (!slice_equal(item->group.sender, item->envelope.sender))
		TRY(ownership_decide(op, accounts, item->group.owner_tenant.id,
			item->envelope.accepted_us, item->group.sender, &owner));
	TRY(ownership_to_record(
		op, accounts, owner, item->group.sender, &mail.envelope.sender_tenant));
	return repository_store(op, store, where.repository, &mail, NULL);
}

static void keep(struct sending *s, const struct send_batch *batch, struct slice repository,
	struct slice reason)
{
	struct op *op = s->op;
	const struct queue_item *item = s->attempt->item;
	struct send_batch unedited = *batch;
	unedited.content = s->attempt->content;
	struct error *err = keep_queued(op, s->store, s->accounts, item, &unedited,
		(struct rule_storing){repository, reason});
	if (err) {
		log_warn(op, "queue-attempt-failed", FIELD_ID("mail", op, item->id),
			FIELD_SLICE("recipient", batch->recipients[0]->address),
			FIELD_ERROR(op, err));
		set_all(batch, QUEUE_PENDING, SLICE("4.3.0"),
			SLICE("Temporary failure in the mail store"));
		return;
	}
	set_all(batch, QUEUE_DELETED, SLICE("5.7.1"),
		slice_printf(
			&op->arena, "Moved to the repository " SLICE_FMT, SLICE_ARG(repository)));
}

static void store_as_failed(
	struct sending *s, const struct send_batch *batch, const struct error *err)
{
	keep(s, batch, SLICE(REPOSITORY_ERRORS), slice_from_cstr(error_chain(&s->op->arena, err)));
}

static bool are_alike(const struct rule_decision *a, const struct rule_decision *b)
{
	return a->verdict == b->verdict && a->rule == b->rule && !a->err == !b->err &&
	       (!a->err || a->err->kind == b->err->kind) && slice_equal(a->reply, b->reply) &&
	       slice_equal(a->route, b->route) && slice_equal(a->stored.reason, b->stored.reason) &&
	       slice_equal(a->stored.repository, b->stored.repository) &&
	       edits_compare(&a->edits, &b->edits) == 0;
}

/* Collects the recipients from index `first` on that have the same decision as the first. */
static struct send_batch import_batch(struct sending *s, size_t first)
{
	struct queue_item *item = s->attempt->item;
	struct slice route = s->decisions[first].route;
	struct send_batch batch = {.recipients = ARENA_ARRAY(&s->op->arena,
					   struct queue_recipient *, item->recipient_count),
		.route = route.len ? route : item->group.route,
		.content = s->attempt->content};
	for (size_t i = first; i < item->recipient_count; i++)
		if (!s->is_taken[i] && are_alike(&s->decisions[first], &s->decisions[i])) {
			s->is_taken[i] = true;
			batch.recipients[batch.count++] = &item->recipients[i];
		}
	return batch;
}

/* Applies a decision to the batch. Returns true if the batch must be sent. */
static bool carry_out(
	struct sending *s, const struct rule_decision *decision, struct send_batch *batch)
{
	struct slice rest = slice_from(decision->reply, 4), status = SLICE_NONE;
	slice_split(&rest, ' ', &status);
	if (decision->err && decision->err->kind == ERR_LIMIT)
		store_as_failed(s, batch, decision->err);
	else if (decision->verdict == VERDICT_STORE)
		keep(s, batch, decision->stored.repository, decision->stored.reason);
	else if (decision->verdict == VERDICT_DISCARD)
		set_all(batch, QUEUE_DELETED, SLICE("5.7.1"),
			slice_printf(&s->op->arena, "Discarded by the rule %s", decision->rule));
	else if (decision->verdict != VERDICT_ACCEPT)
		set_all(batch, decision->verdict == VERDICT_DEFER ? QUEUE_PENDING : QUEUE_FAILED,
			status, decision->reply);
	return decision->verdict == VERDICT_ACCEPT;
}

void send_by_rules(struct op *op, struct rules *rules, struct mail_store *store,
	struct accounts *accounts, struct queue_attempt *attempt, batch_sender send, void *context)
{
	struct queue_item *item = attempt->item;
	size_t count = item->recipient_count;
	uint64_t deadline_ns = op->deadline_ns;
	struct sending s = {op, store, accounts, attempt, queued_facts(item, attempt->content),
		ARENA_ARRAY(&op->arena, struct rule_decision, count),
		ARENA_ARRAY(&op->arena, bool, count)};
	struct rule_run *run = rules_begin(op, rules, STAGE_SEND, &s.facts);
	op->deadline_ns = clock_monotonic_ns() + RULES_DEADLINE_NS;
	for (size_t i = 0; i < count; i++) {
		const struct delivery_target target = {
			.address = item->recipients[i].address, .kind = TARGET_OUTSIDE};
		s.is_taken[i] = item->recipients[i].state != QUEUE_PENDING;
		if (!s.is_taken[i])
			s.decisions[i] = rules_decide(
				run, &(struct rule_recipient){target.address, &target, true});
	}
	op->deadline_ns = deadline_ns;
	bool has_progress = false;
	for (size_t i = 0; i < count; i++) {
		if (s.is_taken[i])
			continue;
		AUTO_OP(memory, "edit");
		struct send_batch batch = import_batch(&s, i);
		if (carry_out(&s, &s.decisions[i], &batch)) {
			struct error *err = edits_apply(
				&memory, &s.decisions[i].edits, batch.content, &batch.content);
			if (err)
				store_as_failed(&s, &batch, err);
			else
				send(op, context, attempt, &batch);
		}
		for (size_t k = 0; k < batch.count; k++)
			has_progress |= batch.recipients[k]->state != QUEUE_PENDING;
	}
	rules_end(run, !has_progress);
}
