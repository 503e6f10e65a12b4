#pragma once

/* Within src/mta/rules: the message of a stage, as a Lua function sees it. */

#include "events/extension/message.h"
#include "mta/rules/rule.h"

struct rule_message {
	struct extension_message base;
	struct rule_run *run;
	const struct edits *earlier; /* the edits of the decision so far */
	struct edits added;          /* the edits of this call */
	bool is_examined;
};

/* `decision` is NULL for a condition, which cannot replace parts. */
struct rule_message rule_message_of(struct rule_run *run, const struct rule_decision *decision);

/* Adds the call's replacements to the decision. */
void rule_message_finish(const struct rule_message *message, struct rule_decision *decision);
