/* Derives the client's reply from the outcomes. The reply must be temporary if a retry can help any
 * recipient. */

#include "mta/intake/plan.h"

enum severity { ACCEPTED, REJECTED_BY_RULE, FAILED, DEFERRED, UNCERTAIN };

static enum severity severity_of(const struct intake_outcome *outcome)
{
	if (outcome->kind != OUTCOME_REFUSED)
		return ACCEPTED;
	if (outcome->err && outcome->err->kind == ERR_UNCERTAIN)
		return UNCERTAIN;
	if (error_is_temporary(outcome->err) || slice_starts_with(outcome->reply, SLICE("4")))
		return DEFERRED;
	if (outcome->is_copy)
		return ACCEPTED;
	return outcome->err ? FAILED : REJECTED_BY_RULE;
}

struct slice reply_with_id(struct op *op, struct slice reply)
{
	return slice_printf(
		&op->arena, SLICE_FMT " (%s)", SLICE_ARG(reply), uuid_text(&op->arena, op->id));
}

static struct slice partial_refusal(struct op *op, const struct addressee *refused)
{
	struct slice text = refused->outcome.reply, code, status;
	slice_split(&text, ' ', &code);
	slice_split(&text, ' ', &status);
	return slice_printf(&op->arena,
		SLICE_FMT " " SLICE_FMT
			  " Delivered to some recipients, but not to <%.100s>: %.300s",
		SLICE_ARG(code), SLICE_ARG(status),
		arena_cstr(&op->arena, refused->recipient.address), arena_cstr(&op->arena, text));
}

/* The sender reads this text, and must not learn which users an address leads to or how much mail
 * they have. */
static void describe_failure(
	struct op *op, const struct addressee *worst, struct intake_reply *reply)
{
	const struct intake_outcome *outcome = &worst->outcome;
	bool is_partial = reply->has_direct || !uuid_is_nil(reply->queue_id);
	if (outcome->err) {
		reply->about = outcome->is_direct ? worst->recipient.address : SLICE_NONE;
		reply->err = outcome->err;
		if (outcome->err->kind == ERR_LIMIT)
			reply->err = op_wrap(op, outcome->err,
				is_partial ? "Delivered to some recipients; another recipient's "
					     "mailbox is full"
					   : "Mailbox full");
	} else if (worst->decision.verdict == VERDICT_REJECT && is_partial) {
		reply->refusal = reply_with_id(op, partial_refusal(op, worst));
	} else if (worst->decision.verdict == VERDICT_REJECT || severity_of(outcome) == DEFERRED) {
		reply->refusal = reply_with_id(op, outcome->reply);
	} else {
		reply->refusal = outcome->reply;
	}
}

struct intake_reply reply_make(struct op *op, struct addressee *const *all, size_t count)
{
	struct intake_reply reply = {0};
	const struct addressee *worst = NULL;
	enum severity severity = ACCEPTED;
	size_t direct = 0, retries = 0;
	for (size_t i = 0; i < count; i++) {
		const struct intake_outcome *outcome = &all[i]->outcome;
		if (severity_of(outcome) > severity) {
			severity = severity_of(outcome);
			worst = all[i];
		}
		if (all[i]->decision.err)
			reply.fault = all[i]->decision.err;

		if (outcome->is_copy || outcome->kind == OUTCOME_REFUSED)
			continue;
		direct += outcome->is_direct;
		retries += outcome->is_retry;
		if (uuid_is_nil(reply.queue_id))
			reply.queue_id = outcome->queue_id;
	}
	reply.has_direct = direct;
	reply.retries = !retries ? RETRIES_NONE : retries == direct ? RETRIES_ALL : RETRIES_SOME;
	if (worst)
		describe_failure(op, worst, &reply);
	if (worst && worst->outcome.is_copy)
		reply.about = SLICE_NONE;
	return reply;
}
