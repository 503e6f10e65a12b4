/* Implements mta/intake/deferrals.h. */

#include "mta/intake/deferrals.h"

#include "base/health_share.h"

HEALTH_SHARE(deferred, .concern = HEALTH_SERVICE, .subjects = 3, .percent = 10,
	.problem = "incoming mail is deferred through our own fault",
	.advice = "remove that cause, and see mail-refused or rule-failed in the log");

bool deferrals_is_our_fault(const struct error *fault)
{
	return fault && fault->kind != ERR_LIMIT && fault->kind != ERR_NOT_FOUND;
}

void deferrals_count(struct op *op, const struct error *fault)
{
	if (!fault || deferrals_is_our_fault(fault))
		health_share_record(&deferred, op, fault);
}
