#pragma once

/* Checks of recipients and content that every way of entering mail shares. */

#include "mta/local/deliver.h"

/* NULL, or the SMTP reply that refuses the message. */
const char *admission_content_refusal(struct slice content);

/* ERR_LIMIT if none of a recipient's targets has room. */
MUST_CHECK struct error *admission_check_quota(struct op *op,
	const struct delivery_service *service, const struct delivery_target *targets,
	size_t count);

/* The reply of an error mapping, if the address leads to nothing else; empty otherwise. */
struct slice admission_mapped_refusal(const struct delivery_recipient *recipient);
