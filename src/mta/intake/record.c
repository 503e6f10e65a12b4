/* Adds the outcomes of a mail to the mail log, and passes reports to a postmaster on. */

#include "users/activity/mail_log.h"
#include "users/activity/reports.h"
#include "mta/intake/plan.h"
#include "users/directory/tenants/tenants.h"

static bool is_junk(const struct plan *plan, const struct addressee *one)
{
	return one->decision.is_junk || plan->request->mail->flags & QUEUE_IS_JUNK;
}

static void describe_refusal(const struct addressee *one, struct mail_event *event)
{
	const struct error *err = one->outcome.err;
	bool is_temporary =
		err ? error_is_temporary(err) : slice_starts_with(one->outcome.reply, SLICE("4"));
	event->outcome = is_temporary ? MAIL_DEFERRED : MAIL_REFUSED;
	event->place = slice_from_cstr(one->decision.rule);
	/* The text of a temporary error goes only to the server's log. */
	event->reason = !err                     ? one->outcome.reply
			: is_temporary           ? SLICE("a failure in this server")
			: err->kind == ERR_LIMIT ? SLICE("the mailbox is full")
						 : slice_from_cstr(err->message);
}

static void describe(const struct plan *plan, const struct addressee *one, struct mail_event *event)
{
	const struct intake_outcome *outcome = &one->outcome;
	event->place = outcome->name;
	if (one->is_over_limit)
		event->reason = SLICE("not sent on, because the user has reached the daily limit");
	if (one->allows_author)
		event->author_standing = AUTHOR_ALLOWED;
	switch (outcome->kind) {
	case OUTCOME_STORED:
		event->outcome = is_junk(plan, one) ? MAIL_FILED_AS_JUNK : MAIL_FILED;
		event->message = one->message;
		break;
	case OUTCOME_QUEUED:
		event->outcome = uuid_is_nil(outcome->queue_id) ? MAIL_REDIRECTED : MAIL_QUEUED;
		event->mail = uuid_is_nil(outcome->queue_id) ? event->mail : outcome->queue_id;
		/* For a failed target only the report is queued, so the queue logs no attempt. */
		if (one->recipient.targets->kind == TARGET_ERROR) {
			event->outcome = MAIL_BOUNCED;
			event->reason = one->recipient.targets->reply;
		}
		break;
	case OUTCOME_KEPT:
		event->outcome = MAIL_QUARANTINED;
		event->reason = one->decision.stored.reason;
		break;
	case OUTCOME_DISCARDED:
		event->outcome = MAIL_DISCARDED;
		event->reason = outcome->is_direct ? SLICE("the user's Sieve script")
						   : SLICE("a rule or filter");
		break;
	case OUTCOME_NONE:
	case OUTCOME_REFUSED:
		describe_refusal(one, event);
		break;
	}
}

static bool reaches_account(const struct mail_event *event)
{
	return !uuid_is_nil(event->account) &&
	       (event->outcome == MAIL_FILED || event->outcome == MAIL_FILED_AS_JUNK ||
		       event->outcome == MAIL_QUEUED);
}

static bool is_kept_out(const struct plan *plan, const struct mail_event *event)
{
	return event->outcome == MAIL_QUARANTINED ||
	       (plan->is_stopped_by_filter &&
		       (event->outcome == MAIL_REFUSED || event->outcome == MAIL_DISCARDED));
}

/* If the tenants cannot be read, the entry is written without them, for the operator. */
static struct mail_tenants tenants_of(
	const struct plan *plan, struct slice user, const struct delivery_recipient *recipient)
{
	struct accounts *accounts = plan->service->accounts;
	struct tenant_ref ref;
	struct mail_tenants tenants = {0};
	if (tenant_ref_of(plan->op, accounts, user, &ref) ||
		tenants_of_delivery(plan->op, accounts, delivery_local_address(recipient),
			recipient->targets, &tenants))
		return (struct mail_tenants){0};
	tenants.user = ref.id;
	return tenants;
}

static void log_outcomes(const struct plan *plan)
{
	const struct delivery_mail *mail = plan->request->mail;
	bool is_received = false, is_spam = false;
	struct mail_event common = {.mail = plan->op->id,
		.sender = mail->sender,
		.client = plan->request->client.address,
		.user = mail->forwarder.len ? mail->forwarder : mail->login};
	mail_event_describe(&plan->op->arena, mail->content, &common);
	if (plan->facts.is_spam_tested)
		common.spam_score = slice_printf(&plan->op->arena, "%.2f", plan->facts.spam_score);
	common.spam_reasons = plan->spam_reasons;
	common.author_address = plan->author;
	common.author_standing = plan_author_is_unproven(plan) ? AUTHOR_UNPROVEN : AUTHOR_ORDINARY;
	for (const struct addressee *one = plan->addressees; one < plan->addressees + plan->count;
		one++) {
		const struct delivery_target *target = one->recipient.targets;
		struct mail_event event = common;
		if (one->outcome.is_retry || (one->outcome.kind == OUTCOME_DISCARDED &&
						     (one->is_replaced || one->outcome.is_copy)))
			continue;
		event.recipient = one->recipient.address;
		event.target = target->address;
		event.account =
			target->kind == TARGET_ACCOUNT ? target->account.uuid : (struct uuid){0};
		event.tenants = tenants_of(plan, event.user, &one->recipient);
		describe(plan, one, &event);
		mail_log_add(&plan->op->arena, event);
		is_received |= reaches_account(&event) && !is_junk(plan, one);
		is_spam |= reaches_account(&event) ? is_junk(plan, one) : is_kept_out(plan, &event);
	}
	if (is_received || is_spam)
		mail_log_count_message(&plan->op->arena, !is_received);
}

/* Reads the reports in mail for a postmaster. Junk is skipped, because its sender may be forged. */
static void take_reports(const struct plan *plan)
{
	struct slice done = SLICE_NONE;
	for (const struct addressee *one = plan->addressees; one < plan->addressees + plan->count;
		one++) {
		struct address address;
		if ((one->outcome.kind != OUTCOME_STORED && one->outcome.kind != OUTCOME_QUEUED) ||
			one->recipient.is_relayed || is_junk(plan, one) ||
			!slice_starts_with_nocase(one->recipient.address, SLICE("postmaster")) ||
			address_normalise(plan->op, plan->service->accounts, one->recipient.address,
				&address) ||
			!slice_equal(address.local, SLICE("postmaster")) ||
			slice_equal(address.domain, done))
			continue;
		done = address.domain;
		reports_take(plan->op, address.domain, plan->request->mail->content);
	}
}

void plan_record(const struct plan *plan)
{
	if (mail_log_is_on())
		log_outcomes(plan);
	if (reports_are_read())
		take_reports(plan);
}
