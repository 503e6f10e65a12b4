#pragma once

/* Handles the queued mail of a user who leaves or is removed. Mail that is due is still sent,
 * because the server has accepted it and the user cannot release a hold. Scheduled mail is held, so
 * that it does not go out in the user's name weeks later. */

#include "jobs/lifecycle/lifecycle.h"

/* The numbers of recipients in this data centre's queue. */
struct queued_mail {
	uint64_t due, scheduled, held;
};

MUST_CHECK struct error *queued_mail_count(
	struct op *op, const struct lifecycle *life, struct queued_mail *ret_counts);

/* Holds all of the user's queued mail, or only the scheduled mail. This is an administrator's hold,
 * which enabling the user does not end. */
MUST_CHECK struct error *queued_mail_hold(
	struct op *op, const struct lifecycle *life, bool only_scheduled);

/* Holds the user's queued mail because the user is disabled, or releases the mail that was held for
 * that reason. */
MUST_CHECK struct error *queued_mail_hold_for_login(
	struct op *op, const struct lifecycle *life, bool holds, uint64_t *ret_recipients);

/* Removes the user's sending brake (mta/limits/brake.h). If the brake was holding mail, all of the
 * user's queued mail is first put under a queue hold. */
MUST_CHECK struct error *queued_mail_replace_brake(struct op *op, const struct lifecycle *life);
