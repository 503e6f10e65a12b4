#pragma once

/* The consumer that puts a warning into INBOX when an account's use crosses a threshold. */

#include "events/consumer/consumer.h"

extern const struct setting quota_warning_settings[];

/* ERR_INVALID: *ret_setting is at fault. */
MUST_CHECK struct error *quota_warning_check(struct op *op, const char **ret_setting);

bool quota_warning_is_wanted(void);

/* Borrows the store. */
void quota_warning_consumer(struct mail_store *store, struct consumer *ret_consumer);

/* Warns the user if the account has reached a threshold since the last warning. */
MUST_CHECK struct error *quota_warning_update(
	struct op *op, struct mail_store *store, struct account_id account);
