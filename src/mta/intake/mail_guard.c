#include "mta/intake/mail_guard.h"

#include "base/log.h"
#include "format/header.h"

#define SET_ASIDE "this mail has crashed the server; see holdfastctl health"

static _Thread_local const struct suspect_guard *outermost;

struct error *mail_guard_enter(
	struct op *op, struct slice sender, struct slice content, struct suspect_guard *guard)
{
	if (outermost)
		return NULL;

	*guard = (struct suspect_guard){.step = SUSPECT_INTAKE,
		.id = suspect_id_of(sender, slice_from(content, header_length(content))),
		.sender = sender};
	if (suspect_await(guard)) {
		outermost = guard;
		return NULL;
	}

	log_error(op, "step-set-aside", FIELD_TEXT("step", "intake"), FIELD_ID("id", op, guard->id),
		FIELD_SLICE("sender", sender));
	return op_fail(op, ERR_UNAVAILABLE, SET_ASIDE);
}

void mail_guard_leave(struct suspect_guard *guard)
{
	if (outermost != guard)
		return;
	suspect_leave(guard);
	outermost = NULL;
}

bool mail_guard_has_refused(const struct error *err)
{
	while (err->cause)
		err = err->cause;
	return strcmp(err->message, SET_ASIDE) == 0;
}
