#pragma once

/* The interface of a login backend: it decides whether a name and a password belong to a user.
 * Password hashes stay inside the backend, so a backend that has none (an LDAP bind) fits too. Any
 * thread may call it. Calls can be slow, so they run in LANE_AUTH. */

#include "base/op.h"
#include "storage/schema/ids.h"

struct accounts;
struct login_cache;
struct login_facts;
struct oidc;
struct rules;

enum credential_kind {
	CREDENTIAL_PASSWORD,
	CREDENTIAL_APP_PASSWORD,
	CREDENTIAL_TOKEN,
	CREDENTIAL_OIDC
};

struct auth_identity {
	struct account_id account;
	struct slice address; /* in the operation's arena */
	/* Identifies the password or token. A new password has a different id. */
	struct uuid credential;
	struct slice credential_name; /* of an app password or token; in the arena */
	uint64_t expires_us;          /* of the credential; 0: never */
	bool is_by_former_address;    /* the name that was given is from before a rename */
	/* The LDAP entry has no time of the last password change, so `credential` stays the same
	 * when the password changes. */
	bool is_password_undated;
	enum credential_kind kind;
	uint8_t protocols; /* the protocols that the credential allows, as in struct user_token */
};

/* What a server needs for a SCRAM-SHA-256 exchange (RFC 5802 3), in the operation's arena. */
struct scram_keys {
	struct slice salt;
	uint32_t iterations;
	struct slice stored_key, server_key; /* empty: this name cannot log in with SCRAM */
	struct auth_identity identity;       /* valid if there are keys */
};

struct auth_backend {
	/* An unknown name, a disabled user and a wrong password all set *ret_is_valid to false, and
	 * should take the same time. An error means that the backend could not decide. */
	struct error *(*verify)(struct op *op, const struct auth_backend *backend,
		struct slice name, struct slice password, struct auth_identity *ret_identity,
		bool *ret_is_valid);
	/* Finds the identity that the right password would give, without the cost of checking a
	 * password. */
	struct error *(*find_identity)(struct op *op, const struct auth_backend *backend,
		struct slice name, struct auth_identity *ret_identity, bool *ret_may_log_in);
	/* Optional: SCRAM is not offered if this is NULL. A name without keys still gets a stable
	 * salt and an iteration count, so that the exchange does not reveal which users exist. */
	struct error *(*find_scram_keys)(struct op *op, const struct auth_backend *backend,
		struct slice name, struct scram_keys *ret_keys);

	/* runtime/logins.c sets the remaining fields for the front ends. Each may be NULL. */
	struct accounts *accounts; /* stores app passwords and delegations */
	struct login_cache *cache;
	struct oidc *oidc;
	/* Applies the administrator's rules for logins. An error is a temporary failure. */
	struct error *(*ask_rules)(struct op *op, struct rules *rules,
		const struct login_facts *facts, bool *ret_allows);
	struct rules *rules;
};
