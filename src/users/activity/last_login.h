#pragma once

/* Records when each credential of a user last logged in with each protocol, to within an hour. Any
 * thread. */

#include "storage/engine/engine.h"
#include "storage/schema/activity.h"

/* Records a login in the background. The call neither blocks nor fails. */
void last_login_record(struct arena *arena, struct account_id account, struct uuid credential,
	const char *protocol, const char *client);

/* Lists the account's last logins, newest first, in the operation's arena. */
MUST_CHECK struct error *last_login_list(struct op *op, struct engine *engine,
	struct account_id account, struct last_login **ret_logins, size_t *ret_count);
