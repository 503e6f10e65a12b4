#pragma once

/* SMTP for our domains (RFC 5321), submission (RFC 6409) and LMTP (RFC 2033). The service is the
 * context for session_listen in all three. */

#include "users/auth/backend.h"
#include "base/setting.h"
#include "mta/local/deliver.h"
#include "net/session/session.h"
#include "wire/dns/dns.h"

struct smtp_service {
	struct delivery_service delivery;
	const struct auth_backend *auth;
	struct resolver *resolver;
	struct rules *rules; /* may be NULL */
};

extern const struct protocol smtp_protocol;
extern const struct protocol submission_protocol;
extern const struct protocol lmtp_protocol;

/* ERR_INVALID: *ret_setting is the one at fault. */
MUST_CHECK struct error *smtp_check_settings(struct op *op, const char **ret_setting);

extern const struct setting smtp_settings[];

/* From the settings: addresses to listen on, for session_listen. NULL: none. */
struct smtp_addresses {
	const char *smtp;
	const char *submission, *submission_tls;
	const char *lmtp;
};
extern struct smtp_addresses smtp_addresses;
