#pragma once

/* The queued mail of a user who leaves or is removed. What is due goes on, because the server has
 * accepted it and nobody is left to release it. What is scheduled is held, so that it does not go
 * out in the user's name weeks later. */

#include "jobs/lifecycle/lifecycle.h"

/* Recipients, in this data centre. */
struct queued_mail {
	uint64_t due, scheduled, held;
};

MUST_CHECK struct error *queued_mail_count(
	struct op *op, const struct lifecycle *life, struct queued_mail *ret_counts);

/* Holds all of it, or only what is scheduled. It is an operator's hold, which enabling the user
 * does not end. */
MUST_CHECK struct error *queued_mail_hold(
	struct op *op, const struct lifecycle *life, bool only_scheduled);

/* Holds it because the user is disabled, or releases what was held so. */
MUST_CHECK struct error *queued_mail_hold_for_login(
	struct op *op, const struct lifecycle *life, bool holds, uint64_t *ret_recipients);

/* Ends the user's brake (mta/limits/brake.h), and puts the mail that it holds under a queue hold.
 */
MUST_CHECK struct error *queued_mail_replace_brake(struct op *op, const struct lifecycle *life);
