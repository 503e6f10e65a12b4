#pragma once

/* Within src/mta/intake: what is to happen to each final recipient of a mail. plan.c makes the plan
 * without changing anything, and process.c carries it out. */

#include "mta/intake/process.h"

/* One target of one recipient, so that a rule can treat the members of a group differently. */
struct addressee {
	struct delivery_recipient recipient; /* with one target */
	size_t given;                        /* the index of the envelope recipient */
	bool is_copy;                        /* added by a rule or a filter */
	struct rule_decision decision;
};

struct plan {
	struct op *op;
	struct rules *rules;
	const struct delivery_service *delivery;
	const struct processed_mail *request;
	struct rule_facts facts;
	struct rule_run *run;
	struct addressee *addressees; /* in the order of the envelope */
	size_t count, capacity;
};

/* The caller ends plan->run. An addressee whose rules fail is deferred. */
void plan_make(struct plan *plan);

/* The index of the first envelope recipient that equals this one. */
size_t plan_first_mention(const struct processed_mail *request, size_t index);
