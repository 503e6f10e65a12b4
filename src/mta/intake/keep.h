#pragma once

/* Puts a mail that a rule or a filter holds back into a repository. */

#include "mta/local/deliver.h"
#include "mta/rules/rules.h"

/* The mail is durable when this returns NULL. A partial recipient must have one target. */
MUST_CHECK struct error *keep_in_repository(struct op *op, struct mail_store *store,
	struct accounts *accounts, struct rule_storing where, const struct rule_client *client,
	const struct delivery_mail *mail, const struct delivery_recipient *recipients,
	size_t count);
