#pragma once

/* The IMAP front end: IMAP4rev1 (RFC 3501), IMAP4rev2 (RFC 9051) and their extensions. */

#include "users/auth/backend.h"
#include "users/directory/account.h"
#include "base/setting.h"
#include "search/indexer/search.h"
#include "net/session/session.h"

/* The context for session_listen. It must outlive the sessions. */
struct imap_context {
	struct mail_store *store;
	struct accounts *accounts;
	const struct auth_backend *auth;
	struct search *search; /* NULL: every search reads the messages */
};

extern const struct protocol imap_protocol;

/* The URL of the JMAP session, or NULL. It must be set before any client is served, and must need
 * no escaping. */
extern const char *imap_jmap_url;

extern const struct setting imap_settings[];

/* A listener for mail_store_listen: wakes the sessions that subscribe to the account. */
void imap_account_changed(void *context, struct account_id account);
