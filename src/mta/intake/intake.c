/* Carries out the plan for a complete mail. plan.c splits the recipients into addressees, one for
 * each final target, and asks the filters and rules for a decision on each. This file then stores
 * the mail in repositories, hands it over for delivery, and gives every addressee an outcome, from
 * which reply.c derives the client's replies. An addressee is open until it has an outcome. A
 * temporary failure defers all open addressees of the same reply, because the client will send the
 * mail again for all of them. The comment on process() explains the order of the steps. */

#include "mta/intake/intake.h"

#include <stdlib.h>

#include "base/hash_map.h"
#include "base/log.h"
#include "mail/store/account/known_damage.h"
#include "mta/intake/keep.h"
#include "mta/intake/late_bounce.h"
#include "mta/intake/mail_guard.h"
#include "mta/intake/plan.h"
#include "mta/intake/sent_notice.h"

struct processing {
	struct plan plan;
	/* The addressees, sorted by reply. Within a reply the copies come first, and addressees
	 * that get the same message are adjacent. */
	struct addressee **sorted;
	size_t *starts; /* the index in `sorted` of each reply, and the end of the last */
	/* The last edited form of the mail; consecutive recipients usually share it. */
	struct op memory;
	const struct edits *edits;
	struct delivery_mail edited;
};

static bool is_open(const struct addressee *addressee)
{
	return addressee->outcome.kind == OUTCOME_NONE;
}

static bool is_delivered(const struct addressee *addressee)
{
	enum rule_verdict verdict = addressee->decision.verdict;
	return verdict == VERDICT_ACCEPT || verdict == VERDICT_REDIRECT;
}

static bool is_rejected(const struct addressee *addressee)
{
	enum rule_verdict verdict = addressee->decision.verdict;
	return verdict == VERDICT_REJECT || verdict == VERDICT_BOUNCE;
}

/* ---- Order ---- */

static int compare_messages(const struct addressee *a, const struct addressee *b)
{
	if (is_rejected(a) || is_rejected(b))
		return is_rejected(a) - is_rejected(b);
	int order = edits_compare(&a->decision.edits, &b->decision.edits);
	order = order ? order : a->decision.has_priority - b->decision.has_priority;
	order = order ? order : a->decision.priority - b->decision.priority;
	order = order ? order : !a->sender.ptr - !b->sender.ptr;
	order = order ? order : slice_compare(a->sender, b->sender);
	order = order ? order : a->allows_author - b->allows_author;
	return order ? order : a->decision.is_junk - b->decision.is_junk;
}

static int compare_addressees(const void *left, const void *right, void *plan)
{
	const struct addressee *a = *(struct addressee *const *)left;
	const struct addressee *b = *(struct addressee *const *)right;
	if (plan_reply_of(plan, a) != plan_reply_of(plan, b))
		return plan_reply_of(plan, a) < plan_reply_of(plan, b) ? -1 : 1;
	int order = b->outcome.is_copy - a->outcome.is_copy;
	order = order ? order : compare_messages(a, b);
	return order ? order : (a > b) - (a < b);
}

static void sort_by_reply(struct processing *p, size_t reply_count)
{
	struct plan *plan = &p->plan;
	p->sorted = ARENA_ARRAY(&plan->op->arena, struct addressee *, plan->count + 1);
	p->starts = ARENA_ARRAY(&plan->op->arena, size_t, reply_count + 1);
	for (size_t i = 0; i < plan->count; i++) {
		p->sorted[i] = &plan->addressees[i];
		p->starts[plan_reply_of(plan, p->sorted[i]) + 1]++;
	}
	for (size_t i = 0; i < reply_count; i++)
		p->starts[i + 1] += p->starts[i];
	qsort_r(p->sorted, plan->count, sizeof(struct addressee *), compare_addressees, plan);
}

/* ---- Deferring ---- */

/* Defers all open addressees that share the reply of `cause`. The client will send the mail again
 * for them, so nothing more is done now. */
static void defer_reply(
	struct processing *p, const struct addressee *cause, struct error *err, struct slice reply)
{
	size_t index = plan_reply_of(&p->plan, cause);
	for (size_t i = p->starts[index]; i < p->starts[index + 1]; i++) {
		struct intake_outcome *outcome = &p->sorted[i]->outcome;
		if (outcome->kind != OUTCOME_NONE && p->sorted[i] != cause)
			continue;
		outcome->kind = OUTCOME_REFUSED;
		outcome->err = err;
		outcome->reply = reply;
	}
}

static void defer_after(
	struct processing *p, const struct addressee *cause, struct error *err, const char *what)
{
	struct op *op = p->plan.op;
	defer_reply(p, cause,
		op_fail(op, ERR_UNAVAILABLE, "%s: %s", what, error_chain(&op->arena, err)),
		SLICE_NONE);
}

/* ---- Repositories ---- */

/* A rule can store a mail in a repository for two purposes. */
enum storing_kind {
	STORE_COPY,    /* as an additional copy (`stored_copy`); the addressee stays open */
	STORE_INSTEAD, /* in place of the delivery (`stored`), which is the addressee's outcome */
};

static struct rule_storing storing_of(const struct addressee *addressee, enum storing_kind kind)
{
	const struct rule_decision *decision = &addressee->decision;
	if (kind == STORE_INSTEAD)
		return decision->stored;
	bool is_there = slice_equal(decision->stored_copy.repository, decision->stored.repository);
	return is_there ? (struct rule_storing){0} : decision->stored_copy;
}

/* Stores the mail once for all open addressees from index `first` on that have the same repository
 * and reason as the first. */
static void store_group(struct processing *p, size_t first, enum storing_kind kind, bool *is_done)
{
	struct plan *plan = &p->plan;
	struct arena *arena = &plan->op->arena;
	const struct rule_storing model = storing_of(&plan->addressees[first], kind);
	struct delivery_recipient *recipients =
		ARENA_ARRAY(arena, struct delivery_recipient, plan->count);
	struct addressee **members = ARENA_ARRAY(arena, struct addressee *, plan->count);
	size_t count = 0;
	for (size_t i = first; i < plan->count; i++) {
		struct addressee *one = &plan->addressees[i];
		if (!is_open(one) ||
			!slice_equal(storing_of(one, kind).repository, model.repository) ||
			!slice_equal(storing_of(one, kind).reason, model.reason))
			continue;
		is_done[i] = true;
		members[count] = one;
		recipients[count++] = one->recipient;
	}
	struct error *err =
		keep_in_repository(plan->op, plan->service->store, plan->service->accounts, model,
			&plan->facts.client, plan->request->mail, recipients, count);
	for (size_t i = 0; i < count; i++) {
		if (err && is_open(members[i])) {
			defer_after(p, members[i], err, "store the message in a repository");
		} else if (!err && kind == STORE_INSTEAD) {
			members[i]->outcome.kind = OUTCOME_KEPT;
			members[i]->outcome.name = arena_dup(arena, model.repository);
		}
	}
}

/* Stores the mail in the repositories that the decisions name. */
static void store_in_repositories(struct processing *p, enum storing_kind kind)
{
	struct plan *plan = &p->plan;
	bool *is_done = ARENA_ARRAY(&plan->op->arena, bool, plan->count + 1);
	for (size_t i = 0; i < plan->count; i++)
		if (!is_done[i] && is_open(&plan->addressees[i]) &&
			storing_of(&plan->addressees[i], kind).repository.len)
			store_group(p, i, kind, is_done);
}

/* ---- Legal holds ---- */

/* Puts the mail into the vault of each user on legal hold who forwards it without keeping a copy.
 * `done` has the accounts that have been handled already. */
static struct error *keep_for_forwarders(
	struct plan *plan, const struct delivery_recipient *recipient, struct hash_map *done)
{
	const struct slice all = recipient->targets->forwarders;
	for (size_t at = 0; at < all.len; at += sizeof(struct account_id)) {
		struct account_id account;
		const struct slice id = slice_range(all, at, at + sizeof(account));
		if (hash_map_find(done, id))
			continue;
		LOAD(&account, id, 0);
		bool has_copy;
		TRY(plan_has_copy(plan, account, &has_copy));
		if (!has_copy)
			TRY(deliver_to_legal_hold(
				plan->op, plan->service, plan->request->mail, recipient, account));
		hash_map_put(done, id, plan);
	}
	return NULL;
}

/* A forward must not evade a legal hold. The forwarders of the address in RCPT are checked, and
 * those of an address that a rule has added. */
static void keep_for_holds(struct processing *p)
{
	struct plan *plan = &p->plan;
	struct hash_map done = {0};
	for (struct addressee *one = plan->addressees; one < plan->addressees + plan->count;
		one++) {
		if (!is_open(one) || !(is_delivered(one) || one->decision.verdict == VERDICT_STORE))
			continue;
		struct error *err = keep_for_forwarders(
			plan, &plan->request->recipients[one->outcome.given], &done);
		if (!err)
			err = keep_for_forwarders(plan, &one->recipient, &done);
		if (err)
			defer_after(p, one, err, "keep the message for a legal hold");
	}
	hash_map_done(&done);
}

/* ---- Delivery ---- */

static void keep_late_bounces(struct processing *p)
{
	for (size_t i = 0; i < p->plan.count; i++) {
		struct addressee *one = &p->plan.addressees[i];
		struct error *err = is_open(one) && one->decision.verdict == VERDICT_ACCEPT
					    ? late_bounce_keep(&p->plan, one)
					    : NULL;
		if (err)
			defer_after(p, one, err, "keep the bounce of forwarded mail");
	}
}

static struct error *edited_mail(
	struct processing *p, const struct edits *edits, struct delivery_mail **ret_mail)
{
	struct delivery_mail *mail = p->plan.request->mail;
	*ret_mail = edits->count ? &p->edited : mail;
	if (!edits->count || (p->edits && edits_compare(p->edits, edits) == 0))
		return NULL;
	p->edits = NULL;
	op_done(&p->memory);
	op_init(&p->memory, "edit");
	p->edited = *mail;
	p->edited.shared = (struct shared_content){0};
	TRY(edits_apply(&p->memory, edits, mail->content, &p->edited.content));
	p->edits = edits;
	return NULL;
}

/* Delivers one message to all addressees of `group`. If a rule has rejected them, they are
 * bounced. */
static void deliver_group(
	struct processing *p, struct addressee *const *group, size_t count, bool must_report)
{
	struct op *op = p->plan.op;
	struct delivery_mail *original = p->plan.request->mail, *mail = original;
	struct error *err =
		is_rejected(group[0]) ? NULL : edited_mail(p, &group[0]->decision.edits, &mail);
	if (err) {
		defer_after(p, group[0], err, "edit the message");
		return;
	}
	for (size_t i = 0; i < count && is_rejected(group[i]); i++) {
		const struct delivery_target *target = group[i]->recipient.targets;
		struct delivery_target *failure = ARENA_NEW(&op->arena, struct delivery_target);
		/* The bounce and the mail log must not name a member of another tenant's group. */
		const bool has_crossed = target->kind == TARGET_ACCOUNT && target->exit.len;
		*failure = (struct delivery_target){.kind = TARGET_ERROR,
			.address = has_crossed ? target->exit : target->address,
			.reply = group[i]->decision.reply};
		group[i]->recipient.targets = failure;
	}
	struct delivery_mail variant = *mail;
	variant.flags |= group[0]->decision.is_junk ? QUEUE_IS_JUNK : 0;
	variant.is_rule_priority = group[0]->decision.has_priority;
	if (group[0]->decision.has_priority)
		variant.priority = group[0]->decision.priority;
	/* For an allowed author, reset the spam level, or a script's spamtest would restore the
	 * verdict. */
	if (group[0]->allows_author)
		variant.spam_level = MIN_OF(variant.spam_level, 1);
	if (group[0]->sender.ptr && !is_rejected(group[0])) {
		variant.sender = arena_dup(&op->arena, group[0]->sender);
		variant.sender_owner = (struct address_owner){0};
	}
	variant.cause = original->cause;
	hand_over(op, p->plan.service, &variant, group, count, must_report);
	mail->shared = variant.shared;
	original->cause = variant.cause;
	for (size_t i = 0; i < count; i++)
		if (error_is_temporary(group[i]->outcome.err)) {
			defer_reply(p, group[i], group[i]->outcome.err, SLICE_NONE);
			break;
		}
}

static void discard(struct op *op, struct addressee *addressee, const char *name)
{
	addressee->outcome.kind = OUTCOME_DISCARDED;
	addressee->outcome.name = arena_dup(&op->arena, slice_from_cstr(name));
}

/* Does this copy's target get the mail anyway, or has it got it as an earlier copy? */
static bool is_redundant(struct processing *p, const struct addressee *copy)
{
	const struct addressee *all = p->plan.addressees;
	for (const struct addressee *other = all; other < all + p->plan.count; other++)
		if ((!other->outcome.is_copy || !is_open(other)) && is_delivered(other) &&
			other->outcome.kind != OUTCOME_REFUSED &&
			slice_equal(other->recipient.targets->address,
				copy->recipient.targets->address))
			return true;
	return false;
}

/* A failed copy defers the mail, because the failure is not reported to anyone else. The exception
 * is a forwarding loop, which is refused and logged. */
static void deliver_copy(struct processing *p, struct addressee *copy)
{
	struct op *op = p->plan.op;
	if (!is_delivered(copy) || is_redundant(p, copy)) {
		discard(op, copy, copy->decision.rule ? copy->decision.rule : "duplicate copy");
		return;
	}
	deliver_group(p, &copy, 1, false);
	if (copy->outcome.err)
		defer_after(p, copy, copy->outcome.err, "deliver a copy");
	else if (copy->outcome.kind == OUTCOME_REFUSED)
		log_warn(op, "rule-copy-refused",
			FIELD_SLICE("recipient", copy->recipient.targets->address),
			FIELD_SLICE("reply", copy->outcome.reply));
}

/* Can one reply be right for all these addressees, whether the delivery succeeds or fails? */
static bool are_alike(struct addressee *const *all, size_t count)
{
	const struct addressee *first = NULL;
	for (size_t i = 0; i < count; i++) {
		if (all[i]->is_replaced)
			continue;
		first = first ? first : all[i];
		enum rule_verdict verdict = all[i]->decision.verdict;
		if ((!is_delivered(all[i]) && verdict != VERDICT_REJECT) ||
			compare_messages(first, all[i]) != 0)
			return false;
	}
	return true;
}

/* If the recipients of one reply are treated differently, the reply accepts the mail and every
 * failure is bounced. With sending off there are no bounces, so the reply reports the failure. */
static void deliver_recipients(struct processing *p, struct addressee *const *all, size_t total)
{
	struct op *op = p->plan.op;
	bool must_report =
		p->plan.service->queue && (p->plan.request->must_report || !are_alike(all, total));
	struct addressee **list = ARENA_ARRAY(&op->arena, struct addressee *, total + 1);
	size_t count = 0;
	for (size_t i = 0; i < total; i++) {
		if (!is_open(all[i]))
			continue;
		if (is_rejected(all[i]) && !must_report) {
			all[i]->outcome.kind = OUTCOME_REFUSED;
			all[i]->outcome.reply = all[i]->decision.reply;
		} else if (is_rejected(all[i]) || is_delivered(all[i])) {
			list[count++] = all[i];
		}
	}
	for (size_t from = 0, to; from < count && is_open(list[from]); from = to) {
		for (to = from + 1; to < count && compare_messages(list[from], list[to]) == 0; to++)
			;
		deliver_group(p, list + from, to - from, must_report);
	}
	for (size_t i = 0; i < total; i++)
		if (is_open(all[i]) && all[i]->decision.verdict == VERDICT_DISCARD)
			discard(op, all[i], all[i]->decision.rule);
}

static void deliver_reply(struct processing *p, struct addressee *const *all, size_t count)
{
	for (; count && (*all)->outcome.is_copy; all++, count--)
		if (is_open(*all))
			deliver_copy(p, *all);
	deliver_recipients(p, all, count);
}

/* ---- The whole mail ---- */

/* Returns the final outcome; every addressee passes through here. A missing outcome is a bug, and
 * is turned into a refusal, so that the client keeps the mail. */
static struct intake_outcome conclude(struct plan *plan, struct addressee *addressee)
{
	struct intake_outcome *outcome = &addressee->outcome;
	if (is_open(addressee)) {
		outcome->kind = OUTCOME_REFUSED;
		outcome->err = op_fail(plan->op, ERR_INTERNAL, "a recipient has no outcome");
	}
	if (outcome->kind == OUTCOME_DISCARDED && !is_delivered(addressee) &&
		!addressee->is_replaced)
		log_info(plan->op, "mail-discarded", FIELD_SLICE("by", outcome->name),
			FIELD_SLICE("sender", plan->request->mail->sender),
			FIELD_SLICE("recipient", addressee->recipient.targets->address));
	return *outcome;
}

static const struct intake_reply *make_replies(struct processing *p, size_t count)
{
	struct op *op = p->plan.op;
	struct intake_reply *replies = ARENA_ARRAY(&op->arena, struct intake_reply, count);
	for (size_t i = 0; i < count; i++) {
		size_t first = intake_first_mention(p->plan.request, i);
		if (first == i) {
			replies[i] = reply_make(
				op, p->sorted + p->starts[i], p->starts[i + 1] - p->starts[i]);
			if (p->plan.fault)
				replies[i].fault = p->plan.fault;
		} else {
			replies[i] = replies[first];
			replies[i].retries = RETRIES_ALL;
		}
	}
	return replies;
}

static bool are_all_deferred(const struct intake_reply *replies, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (!error_is_temporary(replies[i].err) &&
			!slice_starts_with(replies[i].refusal, SLICE("4")))
			return false;
	return true;
}

/* Commits the event `sent` before the mail, so that no crash can lose the event, and returns
 * whether it was committed. A webhook must not stop mail, so after a failure the mail is delivered
 * first. */
static bool record_sent_ahead(const struct plan *plan)
{
	const struct intake_request *request = plan->request;
	for (size_t i = 0; i < plan->count; i++)
		if (is_open(&plan->addressees[i]) && is_delivered(&plan->addressees[i]))
			return !sent_notice_record(plan->op, plan->service, request->mail,
				request->recipients, request->recipient_count);
	return false;
}

static void record_sent_afterwards(const struct plan *plan)
{
	const struct intake_request *request = plan->request;
	struct op *op = plan->op;
	struct error *err = sent_notice_record(
		op, plan->service, request->mail, request->recipients, request->recipient_count);
	if (err)
		log_warn(op, "sent-event-lost",
			FIELD_ID("account", op, request->mail->submitter.uuid),
			FIELD_ERROR(op, err));
}

/* Decides and carries out what happens to a mail. A delivery cannot be taken back, so the other
 * steps that can defer the mail come before it:
 *
 * 1. plan_make() asks the filters and rules about every addressee, and stores no mail.
 * 2. A rule's deferral defers all addressees of its reply, which the later steps then skip.
 * 3. Copies are stored for the legal holds of users who forward the mail, and of a bounce of
 *    forwarded mail. A failure defers the reply, here and in the next step.
 * 4. The mail is stored in repositories. The additional copies go first, because an addressee
 *    whose mail is stored in place of a delivery has its outcome, and would get no copy.
 * 5. The event `sent` is committed, so that no crash after a delivery can lose it.
 * 6. The addressees of each reply are delivered or queued. Copies go first, so that a failed copy
 *    can still defer the mail before a recipient has it.
 * 7. The outcomes are logged, and become the replies.
 *
 * The remaining steps depend on the replies, and cannot change them: the event `sent` if step 5
 * failed, notices and other follow-ups, and refunds to the daily limits and the rate counters. */
static struct intake_result process(
	struct op *op, const struct delivery_service *service, const struct intake_request *request)
{
	struct processing p = {.plan = {.op = op, .service = service, .request = request}};
	struct plan *plan = &p.plan;
	size_t reply_count = request->has_own_replies ? request->recipient_count : 1, copies = 0;
	for (size_t i = 0; i < request->recipient_count; i++)
		copies += request->recipients[i].target_count;
	delivery_prepare(request->mail, copies);
	if (request->client.login.len)
		request->mail->login = request->client.login;
	op_init(&p.memory, "edit");
	plan_make(plan);
	sort_by_reply(&p, reply_count);

	for (struct addressee *one = plan->addressees; one < plan->addressees + plan->count; one++)
		if (is_open(one) && one->decision.verdict == VERDICT_DEFER)
			defer_reply(&p, one, NULL, one->decision.reply);
	keep_for_holds(&p);
	keep_late_bounces(&p);
	store_in_repositories(&p, STORE_COPY);
	store_in_repositories(&p, STORE_INSTEAD);
	const bool has_sent_event = record_sent_ahead(plan);
	for (size_t i = 0; i < reply_count; i++)
		deliver_reply(&p, p.sorted + p.starts[i], p.starts[i + 1] - p.starts[i]);

	struct intake_outcome *outcomes =
		ARENA_ARRAY(&op->arena, struct intake_outcome, plan->count + 1);
	for (size_t i = 0; i < plan->count; i++)
		outcomes[i] = conclude(plan, &plan->addressees[i]);
	plan_record(plan);
	const struct intake_reply *replies = make_replies(&p, reply_count);
	if (!has_sent_event && intake_is_accepted(replies) &&
		(replies->has_direct || !uuid_is_nil(replies->queue_id)))
		record_sent_afterwards(plan);
	plan_follow_up(plan, replies);
	if (!intake_is_accepted(replies) && !replies->has_direct && uuid_is_nil(replies->queue_id))
		plan_refund(plan);
	plan_refund_forwards(plan);
	rules_end(plan->run, are_all_deferred(replies, reply_count));
	op_done(&p.memory);
	return (struct intake_result){outcomes, plan->count, replies};
}

static struct intake_result defer_unprocessed(struct op *op, size_t count, struct error *err)
{
	struct intake_outcome *outcomes = ARENA_ARRAY(&op->arena, struct intake_outcome, count + 1);
	struct intake_reply *replies = ARENA_ARRAY(&op->arena, struct intake_reply, count + 1);
	for (size_t i = 0; i <= count; i++) {
		outcomes[i] =
			(struct intake_outcome){.kind = OUTCOME_REFUSED, .given = i, .err = err};
		replies[i].err = err;
	}
	return (struct intake_result){outcomes, count, replies};
}

struct intake_result intake(
	struct op *op, const struct delivery_service *service, const struct intake_request *request)
{
	AUTO_MAIL_GUARD(guard);
	/* Known damage that affects all accounts defers the mail: without any backup, the queue and
	 * the repositories are no safer than a mailbox. Mail that the server makes must still reach
	 * the operator. */
	struct error *err = request->rules ? known_damage_admit(op, DAMAGE_ALL_ACCOUNTS) : NULL;
	if (!err)
		err = mail_guard_enter(op, request->mail->sender, request->mail->content, &guard);
	return err ? defer_unprocessed(op, request->recipient_count, err)
		   : process(op, service, request);
}

size_t intake_first_mention(const struct intake_request *request, size_t index)
{
	const struct delivery_recipient *all = request->recipients;
	size_t first = 0;
	while (first < index && (all[index].is_partial || all[first].is_partial ||
					!slice_equal(all[first].address, all[index].address) ||
					!slice_equal(all[first].parameters, all[index].parameters)))
		first++;
	return first;
}

struct error *intake_own(
	struct op *op, const struct delivery_service *service, const struct intake_request *request)
{
	const struct intake_reply *reply = intake(op, service, request).replies;
	if (slice_starts_with(reply->refusal, SLICE("4")))
		return op_fail(op, ERR_UNAVAILABLE, SLICE_FMT, SLICE_ARG(reply->refusal));
	return reply->err;
}

struct error *intake_resolve_own(
	struct op *op, const struct delivery_service *service, struct delivery_recipient *recipient)
{
	struct error *err = delivery_resolve(op, service, true, recipient);
	if (!err || error_is_temporary(err))
		return err;
	recipient->targets = ARENA_NEW(&op->arena, struct delivery_target);
	*recipient->targets = (struct delivery_target){.address = recipient->address,
		.kind = TARGET_ERROR,
		.reply = SLICE("550 5.1.1 Unknown recipient")};
	recipient->target_count = 1;
	return NULL;
}
