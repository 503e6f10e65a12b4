#pragma once

/* The type EmailDelivery (RFC 8621 section 1.5). No method returns its state, so each push channel
 * keeps its own: the Email state at which it last found new mail. */

#include "front/jmap/jmap.h"

#define EMAIL_DELIVERY "EmailDelivery"

/* `now` comes from push_read_states(), where the EmailDelivery state equals the Email state. Each
 * account without new mail since `before` gets its earlier state back. `before` may be NULL. */
MUST_CHECK struct error *push_keep_delivery_states(
	struct op *op, const struct jmap_user *user, const json_t *before, json_t *now);
