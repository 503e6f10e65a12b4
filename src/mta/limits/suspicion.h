#pragma once

/* Notices a login that suddenly sends like a thief, and sets its brake (brake.h). Each node counts
 * for itself, an hour at a time. Only what the login has submitted may be counted, or strangers
 * could stop a user. A failure is logged, and stops no mail. Any thread. */

#include "users/directory/account.h"

/* Counts a submission's recipients on other servers. `client` is an IP address. */
void suspicion_count_submission(struct op *op, struct accounts *accounts, struct account_id login,
	struct slice client, size_t recipients);

/* Counts the final result for one recipient on another server. */
void suspicion_count_result(struct op *op, struct accounts *accounts, struct account_id login,
	struct slice recipient, bool is_unknown);
