#include "mta/dispatch/results.h"

#include "base/health.h"
#include "base/hex.h"
#include "base/log.h"
#include "format/header.h"
#include "format/compose.h"
#include "format/text/charset.h"
#include "mail/model/log_entry.h"
#include "mta/dispatch/dsn.h"
#include "mta/dispatch/send_rules.h"
#include "mta/intake/dsn_request.h"
#include "mta/intake/own_mail.h"
#include "users/directory/operator.h"

#define EVENTS_PER_COMMIT 20
#define REPLY_MAX 900

bool result_outcome(const struct queue_recipient *recipient, enum rule_outcome *ret_outcome)
{
	*ret_outcome = recipient->state == QUEUE_FAILED    ? RESULT_BOUNCED
		       : recipient->state == QUEUE_PENDING ? RESULT_DELAYED
							   : RESULT_RELAYED;
	return recipient->state == QUEUE_FAILED ||
	       (recipient->state != QUEUE_DELETED && uuid_is_nil(recipient->account));
}

static bool is_owed(const struct queue_recipient *recipient, enum queue_pending_work debt,
	enum rule_outcome *ret_outcome)
{
	return recipient->debts & debt && result_outcome(recipient, ret_outcome);
}

/* ---- The result stage ---- */

struct keeping {
	struct rule_storing where;
	struct send_batch batch;
};

struct keepings {
	struct keeping *items;
	size_t count;
};

/* Recipients with the same repository and reason share a copy. */
static void plan_keeping(struct arena *arena, struct keepings *all, struct rule_storing where,
	struct queue_recipient *recipient)
{
	size_t at = 0;
	if (!where.repository.len)
		return;
	while (at < all->count &&
		!(slice_equal(all->items[at].where.repository, where.repository) &&
			slice_equal(all->items[at].where.reason, where.reason)))
		at++;
	if (at == all->count)
		*ARENA_PUSH(arena, all->items, all->count) = (struct keeping){.where = where};
	struct send_batch *batch = &all->items[at].batch;
	*ARENA_PUSH(arena, batch->recipients, batch->count) = recipient;
}

static struct error *store_in_repositories(struct op *op, const struct delivery_service *service,
	struct queue_item *item, const struct rule_decision *decisions, struct slice content)
{
	struct keepings all = {0};
	for (size_t i = 0; i < item->recipient_count; i++) {
		const struct rule_decision *decision = &decisions[i];
		plan_keeping(&op->arena, &all, decision->stored, &item->recipients[i]);
		if (!slice_equal(decision->stored_copy.repository, decision->stored.repository))
			plan_keeping(&op->arena, &all, decision->stored_copy, &item->recipients[i]);
	}
	for (struct keeping *one = all.items; all.count && one < all.items + all.count; one++) {
		one->batch.route = item->group.route;
		one->batch.content = content;
		TRY(keep_queued(
			op, service->store, service->accounts, item, &one->batch, one->where));
	}
	return NULL;
}

static struct slice name_of_results(struct arena *arena, const struct queue_item *item)
{
	struct buf name = buf_in(arena);
	buf_append(&name, uuid_as_slice(&item->id));
	buf_u32(&name, item->number);
	buf_u32(&name, item->group.attempts);
	buf_u32(&name, item->group.events);
	return buf_as_slice(&name);
}

static struct rule_decision decide(struct rule_run *run, const struct queue_recipient *one)
{
	struct rule_result result = {.status = one->status, .reply = one->reply, .peer = one->peer};
	const struct delivery_target target = {.address = one->address, .kind = TARGET_OUTSIDE};
	if (!is_owed(one, PENDING_RULES, &result.outcome))
		return (struct rule_decision){0};
	return rules_decide(run, &(struct rule_recipient){one->original, &target, true, &result});
}

/* The steps that can fail come first, so that a retry sends none of the rules' notices twice. */
static struct error *carry_out(struct op *op, const struct delivery_service *service,
	struct queue_item *item, const struct rule_decision *decisions, struct slice content)
{
	struct notifier notifier = {.service = service,
		.sender = item->sender_owner.has_changed ? SLICE_NONE : item->envelope.sender,
		.content = content,
		.id = item->id,
		.name = name_of_results(&op->arena, item),
		.is_about_results = true};
	TRY(store_in_repositories(op, service, item, decisions, content));
	for (size_t i = 0; i < item->recipient_count; i++) {
		struct queue_recipient *one = &item->recipients[i];
		notifier_send(op, &notifier, &decisions[i], item->envelope.flags, one->parameters);
		if (decisions[i].verdict == VERDICT_STORE ||
			decisions[i].verdict == VERDICT_DISCARD)
			one->owes_report = false;
	}
	return NULL;
}

struct error *results_apply_rules(struct op *op, const struct delivery_service *service,
	struct rules *rules, struct queue_item *item, struct slice content)
{
	const struct rule_facts facts = queued_facts(item, content);
	if (!content.len) {
		log_warn(op, "result-rules-skipped", FIELD_ID("mail", op, item->id));
		return NULL;
	}
	struct rule_decision *decisions =
		ARENA_ARRAY(&op->arena, struct rule_decision, item->recipient_count);
	struct rule_run *run = rules_begin(op, rules, STAGE_RESULT, &facts);
	op->deadline_ns = clock_monotonic_ns() + RULES_DEADLINE_NS;
	for (size_t i = 0; i < item->recipient_count; i++)
		decisions[i] = decide(run, &item->recipients[i]);
	op->deadline_ns = 0;
	struct error *err = carry_out(op, service, item, decisions, content);
	rules_end(run, err != NULL);
	return err;
}

/* ---- Events ---- */

static struct log_notice notice_of(struct arena *arena, const struct queue_item *item,
	const struct queue_recipient *one, enum rule_outcome outcome, struct slice message_id)
{
	static const uint8_t kinds[] = {[RESULT_RELAYED] = NOTICE_RELAYED,
		[RESULT_DELAYED] = NOTICE_DELAYED,
		[RESULT_BOUNCED] = NOTICE_BOUNCED};
	const struct slice envid = smtp_parameter_value(item->envelope.parameters, SLICE("ENVID"));
	const struct slice fields[] = {slice_from_cstr(uuid_text(arena, item->id)), message_id,
		xtext_decode(arena, envid), item->envelope.sender, one->original, one->address,
		one->status, slice_truncate_utf8(one->reply, REPLY_MAX), one->peer};
	struct buf detail = buf_in(arena);
	for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
		buf_slice(&detail, fields[i]);
	return (struct log_notice){.kind = kinds[outcome], .detail = buf_as_slice(&detail)};
}

struct notices {
	const struct log_notice *items;
	size_t count;
};

static struct error *plan_notices(struct op *op, struct commit_plan *plan, void *context)
{
	const struct notices *notices = context;
	struct buf entry = log_entry_begin(&op->arena);
	for (size_t i = 0; i < notices->count; i++)
		log_entry_notice(&entry, (struct mailbox_id){0}, notices->items[i]);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

static struct error *commit_notices(
	struct op *op, struct mail_store *store, struct account_id account, struct notices all)
{
	for (size_t first = 0; first < all.count; first += EVENTS_PER_COMMIT) {
		struct notices part = {
			all.items + first, MIN_OF(all.count - first, (size_t)EVENTS_PER_COMMIT)};
		struct commit_change change = {.plan = plan_notices, .context = &part};
		TRY(commit_run(op, mail_store_commit(store), account, &change));
	}
	return NULL;
}

HEALTH_SIGNAL(operator_health, HEALTH_EVENTS, 1,
	"the results of mail without a login reach no webhook or listener; let server.operator, or "
	"else postmaster, also lead to a local mailbox");

static struct error *commit_for_operator(
	struct op *op, const struct delivery_service *service, struct notices all)
{
	struct delivery_target *targets;
	size_t count;
	TRY(operator_resolve(op, service->accounts, &(struct slice){0}, &targets, &count));
	for (size_t i = 0; i < count; i++)
		if (targets[i].kind == TARGET_ACCOUNT && !targets[i].is_away)
			return commit_notices(op, service->store, targets[i].account, all);
	return op_fail(op, ERR_NOT_FOUND, "the operator's address leads to no local mailbox");
}

struct error *results_publish(struct op *op, const struct delivery_service *service,
	const struct queue_item *item, struct slice content)
{
	const struct account_id submitter = {item->envelope.submitter};
	struct log_notice *notices =
		ARENA_ARRAY(&op->arena, struct log_notice, item->recipient_count);
	struct notices all = {notices, 0};
	struct slice message_id = SLICE_NONE;
	struct header_field field;
	enum rule_outcome outcome;
	if (header_find(
		    slice_range(content, 0, header_length(content)), SLICE("Message-ID"), &field))
		message_id = message_id_next(&field.value);
	for (size_t i = 0; i < item->recipient_count; i++)
		if (is_owed(&item->recipients[i], PENDING_EVENT, &outcome))
			notices[all.count++] = notice_of(
				&op->arena, item, &item->recipients[i], outcome, message_id);
	op->deadline_ns = clock_monotonic_ns() + RULES_DEADLINE_NS;
	struct error *err =
		ID_IS_NIL(submitter) ? NULL : commit_notices(op, service->store, submitter, all);
	if (ID_IS_NIL(submitter) || (err && err->kind == ERR_NOT_FOUND)) {
		err = commit_for_operator(op, service, all);
		if (!err || !error_is_temporary(err))
			health_record(&operator_health, op, err);
	}
	op->deadline_ns = 0;
	if (!err || error_is_temporary(err))
		return err;
	log_warn(op, "result-event-lost", FIELD_ID("mail", op, item->id), FIELD_ERROR(op, err));
	return NULL;
}
