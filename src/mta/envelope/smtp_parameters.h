#pragma once

/* Checks and interprets the parameters of MAIL and RCPT. */

#include "base/slice.h"

/* Extensions that not every client may use. */
enum smtp_offer { OFFERS_PRIORITY = 1, OFFERS_REQUIRETLS = 2, OFFERS_HOLD = 4 };

struct mail_parameters {
	bool is_binary; /* BODY=BINARYMIME */
	bool is_utf8;
	bool requires_tls;
	int priority;
	uint64_t release_us; /* FUTURERELEASE; 0: at once */
	uint64_t declared_size;
};

/* Both functions return NULL, or the SMTP reply that refuses the parameters. */
const char *smtp_read_mail_parameters(
	struct slice text, unsigned offers, struct mail_parameters *ret_given);
const char *smtp_check_rcpt_parameters(struct slice text);

/* Returns the parameters as a set of enum queue_mail_flag. */
uint8_t mail_parameters_flags(const struct mail_parameters *given);
