#pragma once

/* Delivers or queues a mail for recipients that share one reply, with or without a queue. */

#include "mta/intake/accept.h"

struct delivery_result {
	struct error *err;
	struct delivery_outcome outcome;
	bool is_withheld; /* accepted, but a rule or a filter kept it from every recipient */
};

/* Without a queue, the error is temporary while any recipient may still be reached. */
struct delivery_result delivery_hand_over(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipients, size_t count);
