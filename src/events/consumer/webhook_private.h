#pragma once

/* What the files of webhooks share. */

#include <jansson.h>

#include "events/consumer/webhook.h"
#include "mail/model/log_entry.h"

struct webhook_config {
	const char *hooks;
	const char *ca_file;
	uint64_t connect_ms, timeout_ms;
	uint64_t workers;
};

extern struct webhook_config webhook_config;

/* A JSON string; null if the text is not UTF-8. */
json_t *webhook_text(struct slice text);

/* These functions of webhook_notices.c append the changes that they find to the array. */
MUST_CHECK struct error *webhook_add_notice(
	struct op *op, const struct log_item *item, unsigned wanted, json_t *changes);
MUST_CHECK struct error *webhook_add_quota(
	struct op *op, struct mail_store *store, struct account_id account, json_t *changes);

/* Adds the calendar parts of the message that the LOG_APPEND `item` has added. `mailbox` is
 * borrowed. */
MUST_CHECK struct error *webhook_add_calendars(struct op *op, struct mail_store *store,
	struct account_id account, const struct log_item *item, json_t *mailbox, json_t *changes);
