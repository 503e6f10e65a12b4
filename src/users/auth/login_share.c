/* Counts logins for the failure rate that the health check reports. */

#include "users/auth/login_share.h"

#include "node/health_share.h"

HEALTH_SHARE(failed, .concern = HEALTH_LOGINS, .subjects = 3, .percent = 10,
	.problem = "users cannot log in through a fault of our own", .advice = "remove that cause");

void login_share_count(struct op *op, const struct error *err, bool is_logged_in)
{
	if (err ? error_is_temporary(err) : is_logged_in)
		health_share_record(&failed, op, err);
}
