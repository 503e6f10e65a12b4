#pragma once

/* ManageSieve (RFC 5804): users upload and activate their Sieve scripts. */

#include "users/auth/backend.h"
#include "base/setting.h"
#include "mail/store/store.h"
#include "net/session/session.h"

/* The context for session_listen. */
struct managesieve_service {
	const struct auth_backend *auth;
	struct mail_store *store;
};

struct managesieve_config {
	const char *listen, *listen_tls;
	uint64_t idle_timeout_ms;
};

extern struct managesieve_config managesieve_config;
extern const struct protocol managesieve_protocol;
extern const struct setting managesieve_settings[];
