#pragma once

/* Composes and parses message disposition notifications (RFC 8098). Pure. */

#include "base/op.h"

#define MDN_FIELDS_MAX 100
#define MDN_VALUE_MAX 900

struct mdn_field {
	struct slice name, value;
};

/* A text that is absent has a NULL ptr. */
struct mdn {
	struct slice subject, text;
	bool includes_original;
	struct slice action_mode, sending_mode, type; /* in lower case */
	struct slice reporting_ua, gateway, original_recipient, final_recipient,
		original_message_id;
	struct slice errors[MDN_FIELDS_MAX];
	size_t error_count;
	struct mdn_field extensions[MDN_FIELDS_MAX];
	size_t extension_count;
};

/* Returns false unless the message has a notification with a valid Disposition field. Error and
 * extension fields beyond MDN_FIELDS_MAX are ignored. */
bool mdn_parse(struct arena *arena, struct slice message, struct mdn *ret_mdn);

bool mdn_has_valid_disposition(const struct mdn *mdn);

/* Returns whether `name` is a field name that RFC 8098 does not define. */
bool mdn_is_extension_name(struct slice name);

/* Returns whether `value` is one line of at most MDN_VALUE_MAX octets. */
bool mdn_is_field_value(struct slice value);

struct mdn_route {
	struct slice from_name, from;
	const struct slice *to;
	size_t to_count;
};

/* Sets `original_recipient` and `original_message_id` from the original, and defaults for the
 * subject and the text. The functions above must have accepted the disposition and the fields. Date
 * and Message-ID are left to submission. */
struct slice mdn_compose(
	struct arena *arena, struct mdn *mdn, const struct mdn_route *route, struct slice original);
