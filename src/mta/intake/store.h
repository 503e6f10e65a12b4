#pragma once

/* Puts a mail that a rule or a filter holds back into a repository. */

#include "mta/local/deliver.h"
#include "mta/rules/rules.h"

/* NULL: the mail is durable. Of a recipient, the address and the parameters are kept. */
MUST_CHECK struct error *rules_store(struct op *op, struct rules *rules, struct slice repository,
	struct slice reason, const struct rule_client *client, const struct delivery_mail *mail,
	const struct delivery_recipient *recipients, size_t count);
