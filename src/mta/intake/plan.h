#pragma once

/* Within src/mta/intake: what is to happen to each final recipient of a mail. plan.c makes the plan
 * without changing anything, intake.c carries it out, and reply.c sums it up for the client. */

#include "mta/intake/intake.h"
#include "mta/limits/counter.h"

#define DROPPED_REPLY SLICE("550 5.7.1 The recipient does not accept mail from this sender")

/* One target of one recipient, so that a rule can treat the members of a group differently. */
struct addressee {
	struct delivery_recipient recipient; /* with one target */
	struct rule_decision decision;
	struct slice sender; /* set by a rule; a NULL pointer: the mail's sender */
	bool is_replaced;    /* discarded, because other addressees get the mail instead */
	struct intake_outcome outcome;
	struct uuid message; /* the message's id, if it was stored directly */
	bool is_charged;     /* the forward counts against the forwarding user's daily limit */
	/* A daily limit has stopped the forward, so this mailbox gets the mail. */
	bool is_over_limit;
	bool allows_author; /* an allow list has the author, so the spam verdict does not apply */
};

struct inbound_verdict;

struct plan {
	struct op *op;
	const struct delivery_service *service;
	const struct intake_request *request;
	struct rule_facts facts;
	struct rule_run *run;
	struct addressee *addressees;
	size_t count;
	bool is_charged; /* the mail counts against its submitter's daily limit */
	struct tenant_charge tenant_charge;
	struct slice spam_reasons;
	struct error *fault;       /* a failure that affects every recipient */
	bool is_stopped_by_filter; /* a spam or virus filter refuses or discards the mail */
	struct slice author;     /* a scanned mail's only From address, normalised; may be empty */
	bool has_allowed_author; /* the author is authenticated and on an allow list */
	bool may_have_allowed_author; /* reading a list or the DNS has failed */
	/* The mail's authentication as a stranger's (crossing.c); NULL: not checked yet. */
	const struct inbound_verdict *as_stranger;
};

/* The caller ends plan->run. An addressee whose rules fail is deferred. */
void plan_make(struct plan *plan);

/* protect.c: charges the mail to the daily limits. Returns an SMTP reply that defers the mail, or
 * an empty slice. */
struct slice plan_charge(struct plan *plan);
void plan_refund(const struct plan *plan);
void plan_protect(struct plan *plan);
void plan_refund_forwards(const struct plan *plan);
/* Does the plan deliver the mail to this account, and has the account room for it? */
MUST_CHECK struct error *plan_has_copy(
	const struct plan *plan, struct account_id account, bool *ret_has);

/* crossing.c: refuses the addressee, or marks it as junk, if an alias, a forward or a script leads
 * into another tenant that would not take this mail from outside. */
MUST_CHECK struct error *plan_check_crossing(struct plan *plan, struct addressee *one);

/* allowed.c: plan_find_allowed_author() sets the plan's fields about the author, and may set
 * facts.auth. */
void plan_find_allowed_author(struct plan *plan);

/* Returns the normalised From address, or nothing if there is not exactly one. */
struct slice plan_only_author(const struct plan *plan);
bool plan_allows_author(struct plan *plan, const struct delivery_recipient *recipient);
/* Has the author been checked, and did neither SPF nor DKIM vouch for them? */
bool plan_author_is_unproven(const struct plan *plan);

/* record.c: adds the outcomes to the mail log, and reads the reports in mail for a postmaster. */
void plan_record(const struct plan *plan);

/* follow_up.c: what is done once the mail is accepted. A failure is only logged,
 * because the client's retry would send the mail twice. */
void plan_follow_up(const struct plan *plan, const struct intake_reply *replies);

/* The index of the reply that covers the addressee. */
static inline size_t plan_reply_of(const struct plan *plan, const struct addressee *addressee)
{
	return plan->request->has_own_replies ? addressee->outcome.given : 0;
}

/* hand_over.c: delivers or queues one message for addressees that share a reply, and gives each its
 * outcome. */
void hand_over(struct op *op, const struct delivery_service *service, struct delivery_mail *mail,
	struct addressee *const *group, size_t count, bool must_report);

/* reply.c: `all` are the addressees of one reply, each with its outcome. */
struct intake_reply reply_make(struct op *op, struct addressee *const *all, size_t count);

/* Adds the operation's id to a rule's reply, so that the administrator can trace it. */
struct slice reply_with_id(struct op *op, struct slice reply);
