#pragma once

/* Changes the address in an account's head. */

#include "mail/store/mailbox.h"

MUST_CHECK struct error *mail_store_set_address(
	struct op *op, struct mail_store *store, struct account_id account, struct slice address);
