#pragma once

/* An expunge that can be reversed on every server. */

#include "mail/store/mailbox.h"

/* As mailbox_expunge(), but the messages enter the vault even if the vault is turned off. */
MUST_CHECK struct error *mailbox_expunge_to_vault(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids);
