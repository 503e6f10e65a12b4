#pragma once

/* The checks before a message is complete, which SMTP, JMAP and the trial of rules share. */

#include "mta/envelope/memory_budget.h"
#include "mta/local/deliver.h"
#include "mta/rules/rules.h"

/* Runs the rules of a stage before DATA. `recipient` is used at STAGE_RCPT. The decision has only
 * its verdict, reply, error and firings, which are in the operation's arena. */
struct rule_decision admission_ask_rules(struct op *op, struct rules *rules, enum rule_stage stage,
	const struct rule_facts *facts, const struct delivery_recipient *recipient);

/* As delivery_resolve(), but it follows no forward of a user whose drop list has the sender. */
MUST_CHECK struct error *admission_resolve(struct op *op, const struct delivery_service *service,
	struct slice sender, bool may_relay, struct delivery_recipient *recipient);

/* Resolves a recipient, and checks that one of its targets has room. The text of a permanent error
 * is meant for the client. *ret_refusal is the reply of an error mapping, or empty. */
MUST_CHECK struct error *admission_check_recipient(struct op *op,
	const struct delivery_service *service, struct slice sender, bool may_relay,
	struct delivery_recipient *recipient, struct slice *ret_refusal);

/* Checks a resolved recipient that follows `accepted` others against the daily limit of `login`,
 * which may be nil, and against the rule that SRS addresses take only bounces. *ret_refusal is an
 * SMTP reply, or empty. */
MUST_CHECK struct error *admission_check_abuse(struct op *op,
	const struct delivery_service *service, struct account_id login, struct slice sender,
	size_t accepted, const struct delivery_recipient *recipient, struct slice *ret_refusal);

/* Returns NULL, or the SMTP reply that refuses the message. */
const char *admission_content_refusal(struct slice content);

/* Waits for room in the memory budget; the wait does not count against the operation's deadline.
 * ERR_UNAVAILABLE: there is no room. */
MUST_CHECK struct error *admission_reserve_memory(struct op *op, uint64_t tenant,
	uint64_t message_size, struct memory_reservation *ret_reservation);
