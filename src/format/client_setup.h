#pragma once

/* The server settings that mail clients need, and the autoconfiguration files that carry them.
 * Pure, any thread. */

#include "base/arena.h"

enum client_service {
	CLIENT_IMAP_TLS,
	CLIENT_IMAP,
	CLIENT_POP3_TLS,
	CLIENT_POP3,
	CLIENT_SUBMISSION_TLS,
	CLIENT_SUBMISSION,
	CLIENT_JMAP_TLS,
	CLIENT_SELF_SERVICE_TLS,
	CLIENT_SERVICE_COUNT,
};

struct client_setup {
	struct slice host;                    /* normalised; empty: clients are told nothing */
	unsigned ports[CLIENT_SERVICE_COUNT]; /* 0: there is no such listener */
	const char *sts_id;                   /* of the MTA-STS policy; NULL: none is served */
	const char *mx_hosts; /* separated by commas, and perhaps with wildcards; may be NULL */
};

#define CLIENT_NAMES_MAX 3

/* Lists the names under which clients look for the HTTPS listener, such as autoconfig.DOMAIN and
 * mta-sts.DOMAIN. Returns their number. */
size_t client_setup_names(struct arena *arena, const struct client_setup *setup,
	struct slice domain, struct slice ret_names[static CLIENT_NAMES_MAX]);

/* Thunderbird's autoconfig file. */
const char *client_setup_autoconfig(struct arena *arena, const struct client_setup *setup);

struct client_login {
	struct slice address, password;
	bool has_calendars; /* the host serves this user CalDAV and CardDAV on port 443 */
};

#define CLIENT_LOGIN_CALENDARS ".dav"

/* Reads "PASSWORD.ADDRESS", with the address in base64url, as in the link for a phone.
 * CLIENT_LOGIN_CALENDARS may follow. */
bool client_login_parse(struct arena *arena, struct slice text, struct client_login *ret_login);

#define APPLE_PROFILE_TYPE "application/x-apple-aspen-config"

/* A profile for Apple's Mail. `login` NULL: the device asks for the address and the password. */
const char *client_setup_apple_profile(
	struct arena *arena, const struct client_setup *setup, const struct client_login *login);

/* The response to an Autodiscover request of Outlook (MS-OXDSCLI), which may be empty. */
const char *client_setup_autodiscover(
	struct arena *arena, const struct client_setup *setup, struct slice request);
