#pragma once

/* The settings of the login cache, of impersonation and of OpenID Connect. */

#include "base/setting.h"

enum oidc_validation { OIDC_BY_JWKS, OIDC_BY_INTROSPECTION };

struct login_config {
	uint64_t cache_ms, ldap_session_check_ms;
	const char *administrators;
	uint64_t failures_per_name, failures_per_address, failures_per_user, failure_window_ms;
	const char *webmail_hosts;
	bool requires_app_passwords;
};

struct oidc_config {
	const char *issuer; /* NULL: OpenID Connect is off */
	const char *audience, *scope, *user_claim;
	int validation;
	const char *jwks_url, *algorithms;
	uint64_t key_refresh_ms, retry_ms, timeout_ms;
	const char *introspection_url, *client_id, *client_secret_file, *ca_file;
	const char *role_claim, *admin_role, *operate_role, *read_role;
	const char *admin_audience, *admin_scope;
	bool requires_verified_email, asks_userinfo, creates_users;
};

extern struct login_config login_config;
extern struct oidc_config oidc_config;
extern const struct setting login_settings[], oidc_settings[];

/* Takes the next non-empty item off a comma-separated list. */
bool login_list_next(struct slice *rest, struct slice *ret_item);
bool login_list_has(const char *list, struct slice wanted);

/* Validates the login settings. With ERR_INVALID, *ret_setting names the setting that is at
 * fault. */
MUST_CHECK struct error *login_check_settings(struct op *op, const char **ret_setting);
