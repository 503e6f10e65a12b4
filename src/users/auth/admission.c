/* Applies the authorization identity of a login. */

#include "users/auth/admission.h"

#include "users/activity/last_login.h"
#include "users/auth/delegation.h"
#include "users/auth/known_clients.h"
#include "users/auth/login_name.h"
#include "users/auth/login_policy.h"
#include "users/auth/old_server_login.h"
#include "users/auth/password_login.h"
#include "users/auth/settings.h"
#include "base/clock.h"
#include "base/log.h"
#include "net/session/session.h"
#include "users/directory/tenants/tenants.h"
#include "net/session/proxy.h"

#define LOGGED_NAME_MAX 320

static bool is_same_name(struct op *op, struct slice a, struct slice b)
{
	return slice_equal_nocase(login_name_qualify(op, a), login_name_qualify(op, b));
}

static void log_acting(struct op *op, const struct session *session, struct slice actor,
	struct slice user, enum acting_right right)
{
	const char *protocol = session ? session_protocol(session)->name : "";
	const char *peer = session ? session_peer(session) : "";
	if (right == ACTS_NOT)
		log_info(op, "impersonation-refused", FIELD_TEXT("protocol", protocol),
			FIELD_TEXT("peer", peer), FIELD_SLICE("actor", actor),
			FIELD_SLICE("user", slice_range(user, 0, LOGGED_NAME_MAX)));
	else if (right != ACTS_AS_SELF)
		log_info(op, "impersonation", FIELD_TEXT("protocol", protocol),
			FIELD_TEXT("peer", peer), FIELD_SLICE("actor", actor),
			FIELD_SLICE("user", user),
			FIELD_TEXT(
				"right", right == ACTS_AS_DELEGATE ? "delegate" : "administrator"));
}

struct error *admit_identity(struct op *op, const struct sasl_terms *terms,
	const struct auth_identity *actor, struct slice other, struct account_id *ret_account,
	enum sasl_outcome *ret_outcome)
{
	struct auth_identity user = *actor;
	enum acting_right right = ACTS_NOT;
	if (!other.len || is_same_name(op, other, actor->address))
		right = ACTS_AS_SELF;
	else if (terms->backend->accounts)
		TRY(delegation_authorize(op, terms->backend, actor, other, &user, &right));
	bool is_allowed = true;
	const char *reason = NULL;
	if (right != ACTS_NOT && terms->session) {
		struct login_facts facts = login_facts_of(terms->session, actor, &user);
		facts.ret_reason = &reason;
		TRY(login_policy_allows(op, terms->backend, facts, &is_allowed));
	}
	if (!is_allowed) {
		if (reason)
			session_set_refusal(terms->session, reason);
		*ret_outcome = SASL_WRONG;
		return NULL;
	}
	log_acting(op, terms->session, actor->address, right == ACTS_NOT ? other : user.address,
		right);
	*ret_outcome = right == ACTS_NOT ? SASL_WRONG : SASL_SIGNED_IN;
	if (right == ACTS_NOT)
		return NULL;
	*ret_account = user.account;
	if (!terms->session)
		return NULL;
	const char *peer = session_peer(terms->session);
	known_client_add(actor->account, peer);
	last_login_record(&op->arena, actor->account, actor->credential,
		session_protocol(terms->session)->name, peer);
	session_set_tenant(
		terms->session, tenant_share_key(op, terms->backend->accounts, user.address));
	session_set_actor(terms->session, actor->account.uuid, actor->address,
		actor->credential_name, actor->expires_us);
	return NULL;
}

/* Returns the position of the "*" in "user*actor", or name.len. A local part may contain "*" too,
 * so a user who has the whole name takes precedence. */
static struct error *find_separator(
	struct op *op, const struct auth_backend *backend, struct slice name, size_t *ret_position)
{
	struct auth_identity identity;
	bool is_user;
	size_t at = slice_find_char(name, '@'), first = slice_find_char(name, '*');
	*ret_position = at + slice_find_char(slice_from(name, at), '*');
	if (*ret_position < name.len || first == name.len)
		return NULL;
	TRY(backend->find_identity(op, backend, login_name_qualify(op, name), &identity, &is_user));
	*ret_position = is_user ? name.len : first;
	return NULL;
}

struct error *admit_password(struct op *op, const struct sasl_terms *terms, struct slice name,
	struct slice other, struct slice password, struct account_id *ret_account,
	enum sasl_outcome *ret_outcome)
{
	struct auth_identity actor;
	enum password_verdict verdict;
	size_t separator = name.len;
	if (terms->may_hash && terms->session &&
		login_is_abandoned(
			session_presence(terms->session), clock_monotonic_ns() - op->begun_ns))
		return op_fail(op, ERR_CANCELLED, "The client disconnected");
	if (is_same_name(op, name, other))
		other = SLICE_NONE;
	if (!other.len && terms->backend->accounts)
		TRY(find_separator(op, terms->backend, name, &separator));
	if (separator && separator < name.len) {
		other = slice_range(name, 0, separator);
		name = slice_from(name, separator + 1);
	}
	struct old_server_attempt away = {.name = name, .password = password, .other = other};
	TRY(old_server_admit(op, terms, &away));
	if (away.is_decided) {
		*ret_account = away.account;
		*ret_outcome = away.outcome;
		return NULL;
	}
	const struct password_attempt attempt = {
		.client_address = terms->session ? session_peer(terms->session) : NULL,
		.name = name,
		.password = password,
		.cache_ms = login_config.cache_ms,
		.may_hash = terms->may_hash};
	TRY(password_log_in(op, terms->backend, &attempt, &actor, &verdict));
	if (verdict == PASSWORD_RIGHT)
		return admit_identity(op, terms, &actor, other, ret_account, ret_outcome);
	*ret_outcome = verdict == PASSWORD_NEEDS_HASH ? SASL_NEEDS_HASH
		       : verdict == PASSWORD_LIMITED  ? SASL_LIMITED
						      : SASL_WRONG;
	return NULL;
}
