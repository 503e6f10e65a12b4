/* Verifies the passwords of LDAP users with a bind. */

#include "users/auth/ldap_backend.h"

#include "users/auth/password.h"
#include "base/digest.h"
#include "users/directory/ldap/ldap_users.h"

static struct auth_identity identity_of(const struct ldap_login *login)
{
	struct auth_identity identity = {.account = login->account,
		.address = login->address,
		.is_password_undated = !login->password_time.len};
	uint8_t digest[SHA256_SIZE];
	struct sha256 *hash = sha256_new();
	sha256_add(hash, ID_SLICE(login->account));
	sha256_add(hash, login->password_time);
	sha256_end(hash, digest);
	memcpy(identity.credential.bytes, digest, sizeof(identity.credential.bytes));
	return identity;
}

static struct error *find_identity(struct op *op, const struct auth_backend *backend,
	struct slice name, struct auth_identity *ret_identity, bool *ret_may_log_in)
{
	const struct ldap_backend *ldap = (const struct ldap_backend *)backend;
	struct ldap_login login;
	TRY(ldap_login_find(op, ldap->accounts, name, &login));
	if (!login.is_found)
		return ldap->local->find_identity(
			op, ldap->local, name, ret_identity, ret_may_log_in);
	*ret_identity = identity_of(&login);
	*ret_may_log_in = login.is_enabled;
	return NULL;
}

static struct error *verify(struct op *op, const struct auth_backend *backend, struct slice name,
	struct slice password, struct auth_identity *ret_identity, bool *ret_is_valid)
{
	const struct ldap_backend *ldap = (const struct ldap_backend *)backend;
	struct ldap_login login;
	bool unused;
	*ret_is_valid = false;
	TRY(ldap_login_find(op, ldap->accounts, name, &login));
	if (!login.is_found)
		return ldap->local->verify(
			op, ldap->local, name, password, ret_identity, ret_is_valid);
	if (login.is_enabled)
		TRY(ldap_login_check_password(op, ldap->accounts, &login, password, ret_is_valid));
	/* A login with an unknown name computes a hash, so a wrong LDAP password must take that
	 * time too. */
	if (!*ret_is_valid)
		return password_check(op, NULL, password, &unused);
	*ret_identity = identity_of(&login);
	return NULL;
}

struct ldap_backend ldap_backend_of(struct accounts *accounts, const struct auth_backend *local)
{
	return (struct ldap_backend){
		.backend = {.verify = verify, .find_identity = find_identity},
		.accounts = accounts,
		.local = local,
	};
}

struct error *password_import_or_ldap(
	struct op *op, struct slice hash, struct password_record *ret_record)
{
	if (!slice_equal(hash, LDAP_PASSWORD_MARK))
		return password_import(op, hash, password_wants_scram(), ret_record);
	*ret_record = (struct password_record){.password = LDAP_PASSWORD_MARK};
	return NULL;
}
