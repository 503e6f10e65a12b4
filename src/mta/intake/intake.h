#pragma once

/* The one entry for a complete message, whether it comes from SMTP, LMTP, JMAP, a Sieve script, a
 * report or a repository. Every final recipient leaves it with an outcome. Any thread. */

#include "mta/local/deliver.h"
#include "mta/rules/rules.h"

struct intake_request {
	struct delivery_mail *mail;                  /* filters may change it */
	const struct delivery_recipient *recipients; /* already resolved to their targets */
	size_t recipient_count;
	bool has_own_replies; /* each recipient gets its own reply, as in LMTP */
	bool must_report;     /* no client waits for a reply, so every failure is bounced */

	/* The rules for the spam and virus filters and for the data stage. */
	struct rules *rules; /* NULL: filters and rules are skipped */
	struct rule_client client;
	const struct auth_results *auth; /* NULL: not checked yet */
	struct slice signed_content;     /* as received, for DKIM; empty: mail->content */
	/* Ignore the spam verdict for every recipient, as an allow list would. */
	bool lifts_spam_verdict;
};

enum outcome_kind {
	OUTCOME_NONE,      /* only while the mail is being processed */
	OUTCOME_STORED,    /* in a mailbox, in the folders `name` */
	OUTCOME_QUEUED,    /* the queue will deliver or bounce the mail */
	OUTCOME_KEPT,      /* in the repository `name` */
	OUTCOME_DISCARDED, /* by the rule, filter or script `name` */
	OUTCOME_REFUSED,   /* the client remains responsible */
};

/* What became of the mail for one target of one recipient. */
struct intake_outcome {
	enum outcome_kind kind;
	size_t given; /* the index of the recipient in the request */
	/* A rule or a filter added this target, and the sender must not learn of it. */
	bool is_copy;
	struct slice name;
	struct error *err;    /* the cause of a refusal, unless `reply` is set */
	struct slice reply;   /* the SMTP reply of a refusal without `err` */
	struct uuid queue_id; /* nil for mail that a script has redirected */
	bool is_direct;       /* the account has processed the mail during this call */
	bool is_retry;        /* the account had the mail from an earlier attempt */
};

/* The reply to the client. If `err` and `refusal` are both unset, the server has accepted
 * responsibility for the mail. */
struct intake_reply {
	struct error *err;
	struct slice about;   /* the recipient that `err` is about, if any */
	struct slice refusal; /* an SMTP reply */
	struct error *fault;  /* the failure of a rule, filter or store behind `refusal`, if any */
	struct uuid queue_id; /* nil: nothing was queued */
	bool has_direct;      /* some account has got the mail by direct delivery */
	enum { RETRIES_NONE, RETRIES_SOME, RETRIES_ALL } retries;
};

struct intake_result {
	const struct intake_outcome *outcomes;
	size_t outcome_count;
	const struct intake_reply *replies; /* one, or one for each recipient */
};

/* The result is in the operation's arena. */
struct intake_result intake(struct op *op, const struct delivery_service *service,
	const struct intake_request *request);

static inline bool intake_is_accepted(const struct intake_reply *reply)
{
	return !reply->err && !reply->refusal.len;
}

/* Takes in mail that the server itself sends; the request has `must_report`. A deferral is returned
 * as an error too, because nothing has been stored. */
MUST_CHECK struct error *intake_own(struct op *op, const struct delivery_service *service,
	const struct intake_request *request);

/* Returns the index of the first recipient that equals recipient `index`. Only the first has
 * outcomes. */
size_t intake_first_mention(const struct intake_request *request, size_t index);

/* Resolves a recipient of mail that the server itself sends. An address that does not exist gets a
 * target that fails, so the only errors are temporary. */
MUST_CHECK struct error *intake_resolve_own(struct op *op, const struct delivery_service *service,
	struct delivery_recipient *recipient);
