#pragma once

/* Interprets the sender's request for delivery status notifications (RFC 3461). These functions do
 * no I/O. */

#include "storage/schema/queue.h"

/* The value of a parameter of MAIL or RCPT; empty if it is not there. */
struct slice smtp_parameter_value(struct slice parameters, struct slice name);

/* Does NOTIFY ask for `condition`, which is SUCCESS, FAILURE or DELAY? The default is FAILURE and
 * DELAY. */
bool dsn_asks_for(struct slice recipient_parameters, struct slice condition);

/* Must the recipient's state be reported to the sender? A pending recipient is reported as delayed.
 * If the mail has no sender, reporting a failure means keeping the mail in a repository. */
bool dsn_is_wanted(struct slice sender, const struct queue_recipient *recipient);

/* Returns the parameters of RCPT without the request for a success report. A member of a group
 * (`is_member`) gets no NOTIFY at all, unless that would cause reports that the sender has
 * declined. */
struct slice dsn_without_success(struct arena *arena, struct slice parameters, bool is_member);
