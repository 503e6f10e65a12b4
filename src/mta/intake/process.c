/* Carries out the plan for a mail. Nothing happens for a reply that will be a deferral, and what a
 * rule wants kept is stored before anything is delivered. */

#include "mta/intake/process.h"

#include <stdlib.h>

#include "base/log.h"
#include "mta/intake/plan.h"
#include "mta/intake/store.h"

struct processing {
	struct plan plan;
	struct delivery_result *results;
	/* The last edited form of the mail; consecutive recipients usually share it. */
	struct op memory;
	const struct edits *edits;
	struct delivery_mail edited;
};

static struct delivery_result *result_of(struct processing *p, const struct addressee *addressee)
{
	return &p->results[p->plan.request->has_own_replies ? addressee->given : 0];
}

static bool is_settled(const struct delivery_result *result)
{
	return result->err || result->outcome.refusal.len;
}

static bool is_delivered(const struct addressee *addressee)
{
	enum rule_verdict verdict = addressee->decision.verdict;
	return verdict == VERDICT_ACCEPT || verdict == VERDICT_REDIRECT;
}

static bool is_refused(const struct addressee *addressee)
{
	enum rule_verdict verdict = addressee->decision.verdict;
	return verdict == VERDICT_REJECT || verdict == VERDICT_BOUNCE;
}

/* The reply has the id, so that the administrator can trace it. */
static struct slice with_id(struct op *op, struct slice reply)
{
	return slice_from_cstr(arena_printf(
		&op->arena, SLICE_FMT " (%s)", SLICE_ARG(reply), uuid_text(&op->arena, op->id)));
}

static struct error *temporary(struct op *op, const struct error *err, const char *what)
{
	return op_fail(op, ERR_UNAVAILABLE, "%s: %s", what, error_chain(&op->arena, err));
}

/* ---- Repositories ---- */

static struct rule_storing storing_of(const struct addressee *addressee, bool is_copy)
{
	const struct rule_decision *decision = &addressee->decision;
	if (!is_copy)
		return decision->stored;
	bool is_there = slice_equal(decision->stored_copy.repository, decision->stored.repository);
	return is_there ? (struct rule_storing){0} : decision->stored_copy;
}

/* Stores the mail once for all addressees from `first` on that have its repository and reason. */
static void store_group(struct processing *p, size_t first, bool is_copy, bool *is_done)
{
	struct plan *plan = &p->plan;
	struct arena *arena = &plan->op->arena;
	const struct rule_storing model = storing_of(&plan->addressees[first], is_copy);
	struct delivery_recipient *recipients =
		ARENA_ARRAY(arena, struct delivery_recipient, plan->count);
	size_t *members = ARENA_ARRAY(arena, size_t, plan->count), count = 0;
	for (size_t i = first; i < plan->count; i++) {
		const struct addressee *one = &plan->addressees[i];
		if (is_settled(result_of(p, one)) ||
			!slice_equal(storing_of(one, is_copy).repository, model.repository) ||
			!slice_equal(storing_of(one, is_copy).reason, model.reason))
			continue;
		is_done[i] = true;
		members[count] = i;
		recipients[count] = one->recipient;
		/* Releasing the mail must not reach the other members of a group again. */
		if (plan->request->recipients[one->given].target_count > 1) {
			recipients[count].address = one->recipient.targets->address;
			recipients[count].is_relayed =
				one->recipient.targets->kind == TARGET_OUTSIDE;
		}
		count++;
	}
	struct error *err = rules_store(plan->op, plan->rules, model.repository, model.reason,
		&plan->facts.client, plan->request->mail, recipients, count);
	for (size_t i = 0; err && i < count; i++)
		result_of(p, &plan->addressees[members[i]])->err =
			temporary(plan->op, err, "store the message in a repository");
}

static void store_all(struct processing *p, bool is_copy)
{
	struct plan *plan = &p->plan;
	bool *is_done = ARENA_ARRAY(&plan->op->arena, bool, plan->count + 1);
	for (size_t i = 0; i < plan->count; i++)
		if (!is_done[i] && storing_of(&plan->addressees[i], is_copy).repository.len &&
			!is_settled(result_of(p, &plan->addressees[i])))
			store_group(p, i, is_copy, is_done);
}

/* ---- Delivery ---- */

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
	struct error *err = edits_apply(&p->memory, edits, mail->content, &p->edited.content);
	if (err)
		return temporary(p->plan.op, err, "edit the message");
	p->edits = edits;
	return NULL;
}

/* Hands over addressees that get the same message. */
static struct delivery_result hand_over(
	struct processing *p, const struct addressee *const *group, size_t count, bool must_report)
{
	struct op *op = p->plan.op;
	struct delivery_mail *original = p->plan.request->mail, *mail = original;
	struct delivery_result result = {0};
	if (!is_refused(group[0]))
		result.err = edited_mail(p, &group[0]->decision.edits, &mail);
	if (result.err)
		return result;
	struct arena_mark mark = arena_mark(&op->arena);
	struct delivery_recipient *recipients =
		ARENA_ARRAY(&op->arena, struct delivery_recipient, count);
	for (size_t i = 0; i < count; i++) {
		recipients[i] = group[i]->recipient;
		if (!is_refused(group[i]))
			continue;
		recipients[i].targets = ARENA_NEW(&op->arena, struct delivery_target);
		*recipients[i].targets = (struct delivery_target){.kind = TARGET_ERROR,
			.address = group[i]->recipient.targets->address,
			.reply = group[i]->decision.reply};
	}
	struct delivery_mail variant = *mail;
	variant.flags |= group[0]->decision.is_junk ? QUEUE_IS_JUNK : 0;
	variant.cause = original->cause;
	variant.must_report = must_report;
	result = delivery_hand_over(op, p->plan.delivery, &variant, recipients, count);
	mail->shared = variant.shared;
	original->cause = variant.cause;
	if (!result.outcome.refusal.len)
		result.err = op_release(op, mark, result.err);
	return result;
}

static int compare_groups(const struct addressee *a, const struct addressee *b)
{
	if (is_refused(a) || is_refused(b))
		return is_refused(a) - is_refused(b);
	int order = edits_compare(&a->decision.edits, &b->decision.edits);
	return order ? order : a->decision.is_junk - b->decision.is_junk;
}

static int compare_addressees(const void *a, const void *b)
{
	const struct addressee *left = *(const struct addressee *const *)a;
	const struct addressee *right = *(const struct addressee *const *)b;
	int order = compare_groups(left, right);
	return order ? order : (left > right) - (left < right);
}

/* Does this copy's target get the mail anyway, or has it got it as an earlier copy? */
static bool is_redundant(struct processing *p, const struct addressee *copy)
{
	const struct addressee *all = p->plan.addressees;
	for (const struct addressee *other = all; other < all + p->plan.count; other++)
		if ((other < copy || !other->is_copy) && is_delivered(other) &&
			!is_settled(result_of(p, other)) &&
			slice_equal(other->recipient.targets->address,
				copy->recipient.targets->address))
			return true;
	return false;
}

/* A copy that fails defers the mail, because nobody else would learn of the failure. Only a
 * forwarding loop, which is refused, does not. */
static void send_copies(struct processing *p)
{
	for (size_t i = 0; i < p->plan.count; i++) {
		const struct addressee *copy = &p->plan.addressees[i];
		if (!copy->is_copy || !is_delivered(copy) || is_settled(result_of(p, copy)) ||
			is_redundant(p, copy))
			continue;
		struct delivery_result result = hand_over(p, &copy, 1, false);
		if (result.err)
			result_of(p, copy)->err =
				temporary(p->plan.op, result.err, "deliver a copy");
		else if (result.outcome.refusal.len)
			log_warn(p->plan.op, "rule-copy-refused",
				FIELD_SLICE("recipient", copy->recipient.targets->address),
				FIELD_SLICE("reply", result.outcome.refusal));
	}
}

static void merge(struct delivery_result *result, const struct delivery_result *part)
{
	struct delivery_outcome *outcome = &result->outcome;
	if (delivery_retry_rank(part->err) > delivery_retry_rank(result->err)) {
		result->err = part->err;
		outcome->about = part->outcome.about;
	}
	if (part->outcome.refusal.len)
		outcome->refusal = part->outcome.refusal;
	if (uuid_is_nil(outcome->queue_id))
		outcome->queue_id = part->outcome.queue_id;
	outcome->has_direct |= part->outcome.has_direct;
	outcome->retries += part->outcome.retries;
}

/* Without sending there are no bounces, so the one reply must tell of the refusal. */
static struct slice partial_refusal(struct op *op, const struct addressee *refused)
{
	struct slice text = refused->decision.reply, code, status;
	slice_split(&text, ' ', &code);
	slice_split(&text, ' ', &status);
	return with_id(
		op, slice_from_cstr(arena_printf(&op->arena,
			    SLICE_FMT " " SLICE_FMT
				      " Delivered to some recipients, but not to <%.100s>: %.300s",
			    SLICE_ARG(code), SLICE_ARG(status),
			    arena_cstr(&op->arena, refused->recipient.address),
			    arena_cstr(&op->arena, text))));
}

/* Delivers to the addressees that share one reply. If their outcomes differ, the reply accepts the
 * mail and every failure is bounced. */
static void deliver_all(struct processing *p, const struct addressee *all, size_t total)
{
	struct op *op = p->plan.op;
	struct delivery_result *result = result_of(p, all);
	const struct addressee **list = ARENA_ARRAY(&op->arena, const struct addressee *, total);
	const struct addressee *refused = NULL;
	bool sends = p->plan.delivery->queue, accepts = false, withholds = false;
	size_t count = 0, delivered = 0;
	for (const struct addressee *one = all; one < all + total; one++) {
		if (one->is_copy)
			continue;
		accepts |= one->decision.verdict != VERDICT_REJECT;
		withholds |= !is_delivered(one);
		delivered += is_delivered(one);
		if (is_refused(one) && !refused)
			refused = one;
		if (is_delivered(one) || (is_refused(one) && sends))
			list[count++] = one;
	}
	if (refused && (!accepts || (!sends && !delivered))) {
		result->outcome.refusal = with_id(op, refused->decision.reply);
		return;
	}
	qsort(list, count, sizeof(const struct addressee *), compare_addressees);
	bool is_mixed = withholds || (count && compare_groups(list[0], list[count - 1]) != 0);
	for (size_t from = 0, to; from < count && delivery_retry_rank(result->err) <= 1;
		from = to) {
		for (to = from + 1; to < count && compare_groups(list[from], list[to]) == 0; to++)
			;
		struct delivery_result part =
			hand_over(p, list + from, to - from, sends && is_mixed);
		merge(result, &part);
	}
	if (refused && !sends)
		result->outcome.refusal = partial_refusal(op, refused);
	result->is_withheld = !count;
	size_t recipients = p->plan.request->has_own_replies ? 1 : p->plan.request->recipient_count;
	result->outcome.retries = delivered && result->outcome.retries == delivered
					  ? recipients
					  : MIN_OF(result->outcome.retries, recipients - 1);
}

static void carry_out(struct processing *p)
{
	struct plan *plan = &p->plan;
	for (size_t i = 0; i < plan->count; i++) {
		const struct addressee *one = &plan->addressees[i];
		if (one->decision.verdict == VERDICT_DEFER && !is_settled(result_of(p, one)))
			result_of(p, one)->outcome.refusal = with_id(plan->op, one->decision.reply);
	}
	store_all(p, true);
	store_all(p, false);
	send_copies(p);
	for (size_t from = 0, to; from < plan->count; from = to) {
		const struct delivery_result *result = result_of(p, &plan->addressees[from]);
		for (to = from + 1;
			to < plan->count && result_of(p, &plan->addressees[to]) == result; to++)
			;
		if (!is_settled(result))
			deliver_all(p, &plan->addressees[from], to - from);
	}
}

static bool is_deferral(const struct delivery_result *result)
{
	return result->err ? delivery_retry_rank(result->err) > 1
			   : slice_starts_with(result->outcome.refusal, SLICE("4"));
}

void rules_process(struct op *op, struct rules *rules, const struct delivery_service *delivery,
	const struct processed_mail *request, struct delivery_result *ret_results)
{
	struct processing p = {
		.plan = {.op = op, .rules = rules, .delivery = delivery, .request = request},
		.results = ret_results};
	size_t replies = request->has_own_replies ? request->recipient_count : 1;
	bool are_all_deferred = true;
	memset(ret_results, 0, replies * sizeof(*ret_results));
	op_init(&p.memory, "edit");
	plan_make(&p.plan);
	carry_out(&p);
	for (size_t i = 0; i < replies; i++) {
		size_t first = plan_first_mention(request, i);
		if (first < i) {
			ret_results[i] = ret_results[first];
			ret_results[i].outcome.retries = 1;
		}
		are_all_deferred &= is_deferral(&ret_results[i]);
	}
	rules_end(p.plan.run, are_all_deferred);
	op_done(&p.memory);
}
