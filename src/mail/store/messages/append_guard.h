#pragma once

/* Applies the crash guard of base/suspects.h to an append, whichever protocol or task has brought
 * its messages. */

#include "base/suspects.h"
#include "mail/store/mailbox.h"

/* Returns the guard of these messages, which has not been entered. */
struct suspect_guard append_guard_of(
	const struct op *op, const struct append_request *requests, size_t count);

/* ERR_INVALID: these messages have crashed this node too often. The error is permanent, so that an
 * import continues with its other messages; the client keeps its own copy. Inside another guarded
 * step, such as a delivery, the call does nothing, because that step counts the crash and keeps the
 * mail. */
MUST_CHECK struct error *append_guard_enter(struct op *op, const struct append_request *requests,
	size_t count, struct suspect_guard *guard);

void append_guard_leave(struct suspect_guard *guard);
