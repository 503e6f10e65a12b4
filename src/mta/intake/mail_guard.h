#pragma once

/* Applies base/suspects.h to a mail that is being accepted. A retry may have other header fields,
 * so the mail is known by its sender and its body. */

#include "base/suspects.h"

/* ERR_UNAVAILABLE: the mail has crashed this node too often. Inside another mail's guard on the
 * same thread, the call does nothing, so a crash counts against the mail that began the work. */
MUST_CHECK struct error *mail_guard_enter(
	struct op *op, struct slice sender, struct slice content, struct suspect_guard *guard);
void mail_guard_leave(struct suspect_guard *guard);

/* Did this error come from mail_guard_enter()? */
bool mail_guard_has_refused(const struct error *err);

#define AUTO_MAIL_GUARD(name) \
	__attribute__((cleanup(mail_guard_leave))) struct suspect_guard name = {0}
