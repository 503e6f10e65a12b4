#pragma once

/* A dry run: takes a sample mail through every stage and reports what the rules would do. It reads
 * the DNS, the lists and the counters, but changes nothing and asks no filter. */

#include "mta/local/deliver.h"
#include "mta/rules/rules.h"

struct trial_request {
	struct rule_client client;
	struct slice sender;
	const struct slice *recipients;
	size_t recipient_count;
	struct slice content;
	bool is_spam_tested;
	double spam_score;
};

struct trial_step {
	struct rule_firing firing;
	struct slice recipient; /* empty before STAGE_RCPT */
};

struct trial_outcome {
	struct slice recipient;
	enum rule_stage stage; /* the last stage that the mail reached */
	/* "deliver", "send", "copy", "redirect", "reject", "defer", "bounce", "discard" or "store"
	 */
	const char *result;
	struct slice detail; /* the reply, error, folder, route or repository */
};

/* Everything is in the operation's arena. */
struct trial {
	struct trial_step *steps;
	size_t step_count;
	struct trial_outcome *outcomes;
	size_t outcome_count;
};

struct trial rules_try(struct op *op, struct rules *rules, const struct delivery_service *delivery,
	const struct trial_request *request);
