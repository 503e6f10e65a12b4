#pragma once

/* A relay may accept forwarded mail and bounce it later, to the SRS address. By then the bounce has
 * the only copy, so it is kept like mail that the target refuses at once. The bounce quotes the
 * mail's header, in which a signed field names the user or the alias that has forwarded it. */

#include "mta/intake/plan.h"

/* Appends the signed field that names the forwarder to the header of a target with an SRS
 * sender. */
MUST_CHECK struct error *late_bounce_prepare(
	struct op *op, struct accounts *accounts, bool has_copy, struct queue_target *target);

/* What a bounce says about the mail that it returns. None of it is verified. */
struct late_bounce {
	bool is_failure;         /* the bounce reports a failure, not a delay or a delivery */
	bool is_of_forward;      /* the returned header has Delivered-To */
	struct slice hash, text; /* the two parts of the signed field; empty without one */
};

struct late_bounce late_bounce_read(struct slice content);

/* If the addressee is an SRS address and the mail reports a failure, this stores a copy for the
 * user who has forwarded the failed mail, or else in the repository. */
MUST_CHECK struct error *late_bounce_keep(const struct plan *plan, const struct addressee *one);
