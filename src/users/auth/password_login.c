/* Chooses how a password is checked. */

#include "users/auth/password_login.h"

#include "users/auth/guess_limit.h"
#include "users/auth/known_clients.h"
#include "users/auth/login_cache.h"
#include "users/auth/login_name.h"
#include "users/auth/settings.h"
#include "users/auth/token.h"
#include "users/auth/totp.h"
#include "base/clock.h"
#include "base/log.h"
#include "users/directory/login_terms.h"

#define ABANDONED_AFTER_NS (2 * NS_PER_S)

/* A client that has closed its sending side may be a script that still reads the replies. So its
 * login is dropped only after a long wait, or if other logins are waiting and the client has sent
 * no further commands, as a script would have. */
bool login_is_abandoned(enum client_presence presence, uint64_t waited_ns)
{
	if (presence == CLIENT_PRESENT)
		return false;
	return waited_ns >= ABANDONED_AFTER_NS ||
	       (presence == CLIENT_CLOSED && lane_has_waiting_tasks(LANE_AUTH));
}

struct error *second_factor_is_required(
	struct op *op, struct accounts *accounts, struct slice address, bool *ret_is)
{
	*ret_is = login_config.requires_app_passwords;
	return *ret_is || !accounts ? NULL
				    : domain_requires_two_step(op, accounts, address, ret_is);
}

struct error *password_suffices(struct op *op, const struct auth_backend *backend,
	const struct auth_identity *identity, bool *ret_does)
{
	bool is_refused;
	TRY(second_factor_is_required(op, backend->accounts, identity->address, &is_refused));
	if (!is_refused && backend->accounts)
		TRY(totp_is_enabled(op, backend->accounts, identity->account, &is_refused));
	if (is_refused)
		log_info(op, "app-password-required", FIELD_SLICE("user", identity->address));
	*ret_does = !is_refused;
	return NULL;
}

static struct error *check_password(struct op *op, const struct auth_backend *backend,
	const struct password_attempt *attempt, struct auth_identity *ret_identity,
	enum password_verdict *ret_verdict)
{
	struct slice name = login_name_qualify(op, attempt->name), password = attempt->password;
	struct login_cache *cache = backend->cache;
	const struct guesser who = {attempt->client_address, name};
	bool is_app_password = backend->accounts && looks_like_app_password(password);
	bool is_valid = false;
	*ret_identity = (struct auth_identity){0};
	*ret_verdict = PASSWORD_WRONG;
	/* A password that looks like an app password is never passed to the backend. A revoked one
	 * could otherwise make an LDAP directory lock the account. */
	if (is_app_password) {
		TRY(app_password_verify(op, backend, name, password, ret_identity, &is_valid));
	} else if (!guess_is_allowed(op, backend, who)) {
		*ret_verdict = PASSWORD_LIMITED;
	} else if (cache && !attempt->may_hash) {
		*ret_verdict = PASSWORD_NEEDS_HASH;
		if (attempt->cache_ms)
			TRY(login_cache_find(op, cache, name, password, attempt->cache_ms,
				ret_identity, &is_valid));
	} else if (cache && attempt->cache_ms) {
		/* Another login may have verified the password while this one waited. */
		TRY(login_cache_find(
			op, cache, name, password, attempt->cache_ms, ret_identity, &is_valid));
		if (!is_valid)
			TRY(login_cache_verify(op, cache, name, password, ret_identity, &is_valid));
	} else {
		TRY(backend->verify(op, backend, name, password, ret_identity, &is_valid));
	}
	if (is_valid && !is_app_password && !attempt->checks_totp) {
		TRY(password_suffices(op, backend, ret_identity, &is_valid));
		*ret_verdict = PASSWORD_WRONG;
	}
	if (is_valid) {
		*ret_verdict = PASSWORD_RIGHT;
		known_client_add(ret_identity->account, who.address);
	}
	if (*ret_verdict == PASSWORD_WRONG && !is_app_password)
		guess_was_wrong(op, backend, who, password);
	return NULL;
}

struct error *password_log_in(struct op *op, const struct auth_backend *backend,
	const struct password_attempt *attempt, struct auth_identity *ret_identity,
	enum password_verdict *ret_verdict)
{
	struct login_memo memo = {0};
	op->login_memo = &memo;
	struct error *err = check_password(op, backend, attempt, ret_identity, ret_verdict);
	op->login_memo = NULL;
	return err;
}
