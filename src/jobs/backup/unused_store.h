#pragma once

/* Makes way for a restore in a store that holds no mail, such as one that `init` has set up. */

#include "jobs/backup/restore.h"

/* Removes its domains, users, aliases, keys and empty accounts. It can be repeated. ERR_EXISTS: the
 * store is in use, and nothing was changed. */
MUST_CHECK struct error *unused_store_clear(
	struct op *op, struct mail_store *mails, const struct run_reading *reading);
