/* Assembles the login backend that all front ends use. */

#include "programs/runtime/logins.h"

#include <stdlib.h>

#include "mta/rules/rules.h"
#include "users/auth/ldap_backend.h"
#include "users/auth/local_backend.h"
#include "users/auth/login_cache.h"
#include "users/auth/oidc_provider.h"
#include "users/auth/settings.h"
#include "users/directory/ldap/ldap_users.h"

/* With LDAP, a cached login lasts at most this long, because the cache does not notice a password
 * that was changed in LDAP. */
#define LDAP_CACHE_MAX_MS 3600000

struct logins {
	/* The backend that the front ends get: the functions of `directory`, plus this file's
	 * additions. It must be the first member. */
	struct auth_backend front;
	struct local_backend local;
	struct ldap_backend ldap;
	const struct auth_backend *directory;
};

/* The backend that knows the users and their own passwords. */
static const struct auth_backend *open_directory(struct logins *logins, struct accounts *accounts)
{
	logins->local = local_backend_of(accounts);
	logins->ldap = ldap_backend_of(accounts, &logins->local.backend);
	return accounts_have_ldap(accounts) ? &logins->ldap.backend : &logins->local.backend;
}

static const struct auth_backend *directory_of(const struct auth_backend *front)
{
	return ((const struct logins *)front)->directory;
}

static struct error *verify(struct op *op, const struct auth_backend *front, struct slice name,
	struct slice password, struct auth_identity *ret_identity, bool *ret_is_valid)
{
	const struct auth_backend *directory = directory_of(front);
	return directory->verify(op, directory, name, password, ret_identity, ret_is_valid);
}

static struct error *find_identity(struct op *op, const struct auth_backend *front,
	struct slice name, struct auth_identity *ret_identity, bool *ret_may_log_in)
{
	const struct auth_backend *directory = directory_of(front);
	return directory->find_identity(op, directory, name, ret_identity, ret_may_log_in);
}

static struct error *find_scram_keys(struct op *op, const struct auth_backend *front,
	struct slice name, struct scram_keys *ret_keys)
{
	const struct auth_backend *directory = directory_of(front);
	return directory->find_scram_keys(op, directory, name, ret_keys);
}

struct error *logins_open(
	struct op *op, struct accounts *accounts, struct rules *rules, struct logins **ret_logins)
{
	TRY(accounts_open_ldap(op, accounts));
	struct oidc *oidc = NULL;
	if (oidc_config.issuer)
		TRY(oidc_open(op, &oidc));
	struct logins *logins = HEAP_NEW(struct logins);
	logins->directory = open_directory(logins, accounts);
	logins->front = (struct auth_backend){.verify = verify,
		.find_identity = find_identity,
		.find_scram_keys = logins->directory->find_scram_keys ? find_scram_keys : NULL,
		.accounts = accounts,
		.cache = login_cache_new(logins->directory,
			accounts_have_ldap(accounts) ? LDAP_CACHE_MAX_MS : UINT64_MAX),
		.oidc = oidc,
		.ask_rules = rules_allow_login,
		.rules = rules};
	*ret_logins = logins;
	return NULL;
}

void logins_close(struct logins *logins)
{
	if (!logins)
		return;
	oidc_close(logins->front.oidc);
	login_cache_free(logins->front.cache);
	free(logins);
}

const struct auth_backend *logins_backend(const struct logins *logins)
{
	return &logins->front;
}
