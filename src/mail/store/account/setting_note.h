#pragma once

/* Puts changes of credentials, forwards, delegates and scripts into the account's journal. */

#include "mail/store/store.h"

/* Records a change in the account's journal. Call it after the change. The text says what the actor
 * did, as in "changed the password". A failure is only logged: revoking an intruder's access must
 * not depend on the account being writable. */
PRINTF_LIKE(4, 5)
void account_note_setting(struct op *op, struct mail_store *store, struct account_id account,
	const char *format, ...);
