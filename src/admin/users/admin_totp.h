#pragma once

/* What the routes for two-step login share with the routes for links. */

#include "admin/admin_private.h"

/* admin_totp_offer() returns a new TOTP key for the user and its QR code, in these fields. The
 * caller owns the result. */
extern const struct admin_field admin_totp_offer_fields[];
json_t *admin_totp_offer(struct arena *arena, struct slice address);

/* Decodes the body's field "key". ERR_INVALID: the key is malformed. */
MUST_CHECK struct error *admin_totp_key_given(struct admin_request *request, struct slice *ret_key);
