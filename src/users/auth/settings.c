/* Declares and checks the settings of auth/settings.h. */

#include "users/auth/settings.h"

#include "users/auth/jwt.h"
#include "users/auth/login_name.h"
#include "users/auth/oidc_provider.h"
#include "base/secret_file.h"
#include "net/networks.h"

struct login_config login_config;
struct oidc_config oidc_config;

static const char *const validations[] = {"jwks", "introspection", NULL};

/* clang-format off */
const struct setting login_settings[] = {
	{"auth.login_cache", SETTING_DURATION, &login_config.cache_ms, .default_value = "5 min", .max = 86400000, .reloadable = true,
		.help = "How long IMAP, POP3, SMTP and ManageSieve accept a verified password without checking it again. 0 checks it at every login. With LDAP it is at most 1 h, or ldap.cache_time for an entry that does not record when its password was changed. JMAP has jmap.login_cache."},
	{"auth.ldap_session_check", SETTING_DURATION, &login_config.ldap_session_check_ms, .default_value = "1 min", .max = 86400000,
		.help = "How often a node looks up the LDAP users of its open sessions, and ends the sessions of those who are disabled or removed. 0: never."},
	{"auth.failures_per_name", SETTING_NUMBER, &login_config.failures_per_name, .default_value = "10", .max = 1000000, .reloadable = true,
		.help = "Wrong passwords that one client address (IPv6: one /64) may try for one login name within auth.failure_window. Further logins are refused without a check. An address from which the user has logged in lately gets ten times as many. 0: no limit."},
	{"auth.failures_per_address", SETTING_NUMBER, &login_config.failures_per_address, .default_value = "100", .max = 1000000, .reloadable = true,
		.help = "The same limit for all login names together. 0: no limit."},
	{"auth.failures_per_user", SETTING_NUMBER, &login_config.failures_per_user, .default_value = "50", .max = 1000000, .reloadable = true,
		.help = "The same limit for one login name from all addresses together, except those from which the user has logged in lately. 0: no limit."},
	{"auth.failure_window", SETTING_DURATION, &login_config.failure_window_ms, .default_value = "15 min", .min = 1000, .max = 86400000, .reloadable = true,
		.help = "Time in which a client that has reached a limit of wrong passwords gradually regains all its attempts."},
	{"auth.webmail_hosts", SETTING_LIST, &login_config.webmail_hosts, .default_value = "127.0.0.1, ::1",
		.help = "Addresses or networks of webmail servers and proxies, separated by commas. Of the limits on wrong passwords, only auth.failures_per_name applies to them."},
	{"auth.require_app_passwords", SETTING_BOOL, &login_config.requires_app_passwords, .default_value = "no", .reloadable = true,
		.help = "IMAP, POP3, SMTP, ManageSieve and JMAP take only app passwords and tokens. The web pages take a user's own password only with a code of two-step login."},
	{"auth.administrators", SETTING_LIST, &login_config.administrators, .default_value = "",
		.help = "Addresses of the users who may log in as any other user, separated by commas."},
	{},
};

const struct setting oidc_settings[] = {
	{"oidc.issuer", SETTING_TEXT, &oidc_config.issuer, .default_value = "",
		.help = "The OpenID provider's issuer URL, exactly as in the iss claim of its tokens. Empty turns OAuth logins off."},
	{"oidc.audience", SETTING_LIST, &oidc_config.audience, .default_value = "",
		.help = "The aud claim of a token must contain one of these values, separated by commas. Required with oidc.issuer."},
	{"oidc.scope", SETTING_WORDS, &oidc_config.scope, .default_value = "",
		.help = "Scopes that a token needs for access to mail, separated by spaces. Empty requires none."},
	{"oidc.user_claim", SETTING_TEXT, &oidc_config.user_claim, .default_value = "email",
		.help = "The claim that holds the user's login name. Users must not be able to choose its value."},
	{"oidc.require_verified_email", SETTING_BOOL, &oidc_config.requires_verified_email, .default_value = "yes",
		.help = "Refuse the email claim of a token whose email_verified is false. Turn it off only if users cannot change their address at the provider."},
	{"oidc.create_users", SETTING_BOOL, &oidc_config.creates_users, .default_value = "no",
		.help = "Create an unknown user of an existing domain at the first login with a valid token. The address must never have been a user's or an alias's."},
	{"oidc.userinfo", SETTING_BOOL, &oidc_config.asks_userinfo, .default_value = "no",
		.help = "Ask the provider's userinfo endpoint for the user and role claims that a valid token lacks."},
	{"oidc.validation", SETTING_CHOICE, &oidc_config.validation, .default_value = "jwks", .choices = validations,
		.help = "jwks verifies a token's signature with the provider's public keys. introspection asks the provider about each token."},
	{"oidc.jwks_url", SETTING_TEXT, &oidc_config.jwks_url, .default_value = "",
		.help = "URL of the provider's public keys. Empty takes it from the provider's discovery document."},
	{"oidc.algorithms", SETTING_LIST, &oidc_config.algorithms, .default_value = "RS256, ES256",
		.help = "Accepted signature algorithms, from RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384 and ES512."},
	{"oidc.key_refresh", SETTING_DURATION, &oidc_config.key_refresh_ms, .default_value = "15 min", .min = 100, .max = 86400000, .reloadable = true,
		.help = "Age at which the provider's keys are fetched again, so that a withdrawn key stops working."},
	{"oidc.retry_interval", SETTING_DURATION, &oidc_config.retry_ms, .default_value = "10 s", .min = 10, .max = 3600000, .reloadable = true,
		.help = "Minimum time between two fetches of the provider's keys, and the pause after an introspection request has timed out."},
	{"oidc.introspection_url", SETTING_TEXT, &oidc_config.introspection_url, .default_value = "",
		.help = "URL of the introspection endpoint. Empty takes it from the provider's discovery document."},
	{"oidc.client_id", SETTING_TEXT, &oidc_config.client_id, .default_value = "",
		.help = "The client id with which the server authenticates to the introspection endpoint."},
	{"oidc.client_secret_file", SETTING_SECRET_FILE, &oidc_config.client_secret_file, .default_value = "",
		.help = "File whose first line is the secret of oidc.client_id."},
	{"oidc.ca_file", SETTING_CERTIFICATE_FILE, &oidc_config.ca_file, .default_value = "",
		.help = "CA certificates for the provider. Empty uses those of the system."},
	{"oidc.timeout", SETTING_DURATION, &oidc_config.timeout_ms, .default_value = "5 s", .min = 100, .max = 60000,
		.help = "Timeout of a request to the provider."},
	{"oidc.role_claim", SETTING_TEXT, &oidc_config.role_claim, .default_value = "",
		.help = "The claim that grants a role in the admin API, such as groups or realm_access.roles. Empty: the admin API accepts no token of the provider."},
	{"oidc.admin_audience", SETTING_LIST, &oidc_config.admin_audience, .default_value = "",
		.help = "The aud claim of a token for the admin API must contain one of these values, separated by commas. Empty uses oidc.audience."},
	{"oidc.admin_scope", SETTING_WORDS, &oidc_config.admin_scope, .default_value = "",
		.help = "Scopes that a token needs for the admin API, separated by spaces. Empty requires none."},
	{"oidc.admin_role", SETTING_TEXT, &oidc_config.admin_role, .default_value = "holdfast-admin",
		.help = "The value of oidc.role_claim that grants the role admin."},
	{"oidc.operate_role", SETTING_TEXT, &oidc_config.operate_role, .default_value = "holdfast-operate",
		.help = "The value of oidc.role_claim that grants the role operate."},
	{"oidc.read_role", SETTING_TEXT, &oidc_config.read_role, .default_value = "holdfast-read",
		.help = "The value of oidc.role_claim that grants the role read."},
	{},
};
/* clang-format on */

bool login_list_next(struct slice *rest, struct slice *ret_item)
{
	while (slice_split(rest, ',', ret_item)) {
		*ret_item = slice_trim(*ret_item);
		if (ret_item->len)
			return true;
	}
	return false;
}

bool login_list_has(const char *list, struct slice wanted)
{
	struct slice rest = slice_from_cstr(list), item;
	while (login_list_next(&rest, &item))
		if (slice_equal(item, wanted))
			return true;
	return false;
}

static struct error *check_administrators(struct op *op)
{
	struct slice rest = slice_from_cstr(login_config.administrators), name;
	while (login_list_next(&rest, &name)) {
		struct slice address = login_name_qualify(op, name);
		size_t at = slice_find_char(address, '@');
		if (!at || at + 1 >= address.len || slice_find_char(address, ' ') < address.len)
			return op_fail(op, ERR_INVALID, "\"" SLICE_FMT "\" is not an address",
				SLICE_ARG(name));
	}
	return NULL;
}

static struct error *check_url(struct op *op, const char *url)
{
	if (!url || oidc_url_is_safe(slice_from_cstr(url)))
		return NULL;
	return op_fail(op, ERR_INVALID, "must be an https URL, or an http URL on loopback");
}

static struct error *check_algorithms(struct op *op)
{
	struct slice rest = slice_from_cstr(oidc_config.algorithms), name;
	size_t count = 0;
	for (; login_list_next(&rest, &name); count++)
		if (!jwt_algorithm_is_supported(name))
			return op_fail(op, ERR_INVALID,
				"\"" SLICE_FMT "\" is not a supported algorithm such as RS256",
				SLICE_ARG(name));
	return count ? NULL : op_fail(op, ERR_INVALID, "must not be empty");
}

static struct error *check_client(struct op *op, const char **ret_setting)
{
	const char *secret;
	if (oidc_config.validation != OIDC_BY_INTROSPECTION)
		return NULL;
	*ret_setting = "oidc.validation";
	if (!oidc_config.client_id || !oidc_config.client_secret_file)
		return op_fail(op, ERR_INVALID,
			"introspection requires oidc.client_id and oidc.client_secret_file");
	*ret_setting = "oidc.client_secret_file";
	return secret_file_read(op, oidc_config.client_secret_file, &secret);
}

static bool has_own_admin_audience(void)
{
	struct slice rest = slice_from_cstr(oidc_config.admin_audience), audience;
	while (login_list_next(&rest, &audience))
		if (login_list_has(oidc_config.audience, audience))
			return false;
	return oidc_config.admin_audience != NULL;
}

static bool has_own_admin_scope(void)
{
	struct slice rest = slice_from_cstr(oidc_config.admin_scope), scope, word;
	while (slice_split(&rest, ' ', &scope)) {
		struct slice for_mail = slice_from_cstr(oidc_config.scope);
		bool is_shared = !scope.len;
		while (slice_split(&for_mail, ' ', &word))
			is_shared |= slice_equal(word, scope);
		if (!is_shared)
			return true;
	}
	return false;
}

struct error *login_check_settings(struct op *op, const char **ret_setting)
{
	*ret_setting = "auth.administrators";
	TRY(check_administrators(op));
	*ret_setting = "auth.webmail_hosts";
	TRY(networks_check_trusted(op, slice_from_cstr(login_config.webmail_hosts)));
	*ret_setting = "oidc.audience";
	if (!oidc_config.issuer)
		return oidc_config.audience ? op_fail(op, ERR_INVALID, "requires oidc.issuer")
					    : NULL;
	*ret_setting = "oidc.issuer";
	TRY(check_url(op, oidc_config.issuer));
	if (!oidc_config.audience)
		return op_fail(op, ERR_INVALID, "requires oidc.audience");
	*ret_setting = "oidc.user_claim";
	if (!oidc_config.user_claim)
		return op_fail(op, ERR_INVALID, "must not be empty");
	*ret_setting = "oidc.role_claim";
	if (oidc_config.role_claim && !has_own_admin_audience() && !has_own_admin_scope())
		return op_fail(op, ERR_INVALID,
			"requires an oidc.admin_audience or oidc.admin_scope that differs from "
			"those "
			"for mail");
	*ret_setting = "oidc.jwks_url";
	TRY(check_url(op, oidc_config.jwks_url));
	*ret_setting = "oidc.introspection_url";
	TRY(check_url(op, oidc_config.introspection_url));
	*ret_setting = "oidc.algorithms";
	TRY(check_algorithms(op));
	return check_client(op, ret_setting);
}
