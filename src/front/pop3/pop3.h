#pragma once

/* POP3 (RFC 1939) over an account's INBOX. The service is the context for session_listen. */

#include "users/auth/backend.h"
#include "users/directory/account.h"
#include "base/setting.h"
#include "mail/store/mailbox.h"
#include "net/session/session.h"

struct pop3_service {
	const struct auth_backend *auth;
	struct accounts *accounts;
	struct mail_store *store;
	struct maildrops *drops; /* NULL unless the preset is pop3-multi-dc */
};

extern const struct protocol pop3_protocol;
extern const struct setting pop3_settings[];

/* From the settings: addresses to listen on, for session_listen. NULL: none. */
struct pop3_addresses {
	const char *pop3, *pop3_tls;
};
extern struct pop3_addresses pop3_addresses;
