#include "mta/intake/deferrals.h"

#include "node/health_share.h"
#include "mta/intake/mail_guard.h"

HEALTH_SHARE(deferred, .concern = HEALTH_SERVICE, .subjects = 3, .percent = 10,
	.problem = "incoming mail is deferred through our own fault",
	.advice = "remove that cause, and see mail-refused or rule-failed in the log");

bool deferrals_is_our_fault(const struct error *fault)
{
	/* A refusal by the crash guard (mail_guard.h) has its own health finding, and says nothing
	 * about other mail. */
	return fault && fault->kind != ERR_LIMIT && fault->kind != ERR_NOT_FOUND &&
	       !mail_guard_has_refused(fault);
}

void deferrals_count(struct op *op, const struct error *fault)
{
	if (!fault || deferrals_is_our_fault(fault))
		health_share_record(&deferred, op, fault);
}
