/* Applies an app password's protocol limits, the tenant's suspension and the administrator's rules
 * to a login. */

#include "users/auth/login_policy.h"

#include "base/log.h"
#include "net/session/session.h"
#include "users/directory/tenants/tenants.h"

#define MAIL_PROTOCOLS "imap", "pop3", "smtp", "managesieve", "jmap"

const char *const login_protocol_names[] = {
	MAIL_PROTOCOLS, "self-service", "console", "calendar", NULL};
const char *const app_password_protocol_names[] = {MAIL_PROTOCOLS, NULL};
const char *const credential_kind_names[] = {"password", "app-password", "token", "oidc", NULL};

struct login_facts login_facts_of(const struct session *session, const struct auth_identity *actor,
	const struct auth_identity *user)
{
	/* SMTP is the default, because its listeners have several protocol names. */
	struct login_facts facts = {
		LOGIN_BY_SMTP, session_peer(session), session_is_tls(session), actor, user};
	for (enum login_protocol one = LOGIN_BY_IMAP; one <= LOGIN_BY_MANAGESIEVE; one++)
		if (strcmp(session_protocol(session)->name, login_protocol_names[one]) == 0)
			facts.protocol = one;
	return facts;
}

static struct error *check_tenant(struct op *op, const struct auth_backend *backend,
	const struct login_facts *facts, bool *ret_allows)
{
	const struct slice login = facts->actor->address;
	bool is_suspended = false;
	if (backend->accounts)
		TRY(tenant_is_suspended(op, backend->accounts, login, &is_suspended));
	if (is_suspended)
		log_info(op, "login-suspended", FIELD_SLICE("user", login),
			FIELD_TEXT("peer", facts->client));
	if (is_suspended && facts->ret_reason)
		*facts->ret_reason =
			"Mail service is suspended for your organisation; ask its administrator";
	*ret_allows = !is_suspended;
	return NULL;
}

struct error *login_policy_allows(struct op *op, const struct auth_backend *backend,
	struct login_facts facts, bool *ret_allows)
{
	const struct auth_identity *actor = facts.actor, *other = facts.user;
	*ret_allows = !actor->protocols || actor->protocols >> facts.protocol & 1;
	if (!*ret_allows) {
		log_info(op, "app-password-limited", FIELD_SLICE("user", actor->address),
			FIELD_SLICE("name", actor->credential_name),
			FIELD_TEXT("protocol", login_protocol_names[facts.protocol]),
			FIELD_TEXT("peer", facts.client));
		return NULL;
	}
	/* The console skips the tenant check: it must work while the store is unavailable, and must
	 * show a tenant that it is suspended. */
	if (facts.protocol != LOGIN_BY_CONSOLE)
		TRY(check_tenant(op, backend, &facts, ret_allows));
	if (!*ret_allows || !backend->ask_rules)
		return NULL;
	facts.user = actor;
	TRY(backend->ask_rules(op, backend->rules, &facts, ret_allows));
	if (!*ret_allows || !other || slice_equal(other->address, actor->address))
		return NULL;
	facts.user = other;
	return backend->ask_rules(op, backend->rules, &facts, ret_allows);
}
