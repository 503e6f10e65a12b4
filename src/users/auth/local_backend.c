/* Verifies passwords and provides SCRAM keys from the local directory. */

#include "users/auth/local_backend.h"

#include <pthread.h>

#include "users/auth/foreign_hash.h"
#include "users/auth/password.h"
#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "base/random.h"
#include "users/directory/accounts.h"

/* An unknown user goes through the same SCRAM exchange as a real one, with a stable fake salt. */
#define UNKNOWN_SALT_SIZE 16

/* The longest that a login waits for the store while its hash is being replaced. */
#define RENEW_NS NS_PER_S

static uint8_t unknown_secret[32];

static void make_unknown_secret(void)
{
	random_bytes(unknown_secret, sizeof(unknown_secret));
}

/* *ret_found is false for an unknown or disabled user. */
static struct error *find(struct op *op, const struct local_backend *local, struct slice name,
	struct login *ret_login, bool *ret_found)
{
	*ret_login = (struct login){0};
	struct error *err = local->find_login(op, local->accounts, name, ret_login);
	*ret_found = !err && ret_login->is_enabled;
	if (err &&
		(err->kind == ERR_NOT_FOUND || err->kind == ERR_INVALID || err->kind == ERR_DENIED))
		return NULL;
	return err;
}

/* Replaces a foreign hash with a native hash and SCRAM keys. The login succeeds even if the
 * replacement fails; the next login tries again. */
static void renew_password(struct op *op, const struct local_backend *local,
	const struct login *login, struct slice password)
{
	struct password_record record;
	uint64_t deadline_ns = op->deadline_ns;
	struct error *err = password_make(op, password, password_wants_scram(), &record);
	uint64_t most_ns = clock_monotonic_ns() + RENEW_NS;
	op->deadline_ns = deadline_ns ? MIN_OF(deadline_ns, most_ns) : most_ns;
	if (!err)
		err = local->renew_password(op, local->accounts, login, &record);
	op->deadline_ns = deadline_ns;
	/* ERR_INVALID: SASLprep rejects the password, so the foreign hash stays. */
	if (err && err->kind != ERR_INVALID && err->kind != ERR_CONFLICT)
		log_warn(op, "password-not-renewed", FIELD_ERROR(op, err));
}

/* Invents SCRAM parameters for an unknown user. To be indistinguishable from a real user's, the
 * salt is the same for every spelling of the name and on every node. A domain that is not ours has
 * no users to hide, so a secret of this process is enough there. */
static void fake_scram_parameters(
	struct op *op, struct slice name, uint64_t salt_key, struct login *login)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	pthread_once(&once, make_unknown_secret);
	uint8_t *digest = arena_alloc(&op->arena, SHA256_SIZE);
	struct sha256 *hash = sha256_new();
	if (salt_key)
		sha256_add(hash, slice_of(&salt_key, sizeof(salt_key)));
	else
		sha256_add(hash, slice_of(unknown_secret, sizeof(unknown_secret)));
	sha256_add(hash, login->address.len ? login->address : lower_ascii(op, name));
	sha256_end(hash, digest);
	login->scram_salt = slice_of(digest, UNKNOWN_SALT_SIZE);
	login->scram_iterations = password_scram_iterations();
}

/* Returns 0 if the domain is not ours, has no key or cannot be read, because none of these cases
 * may fail a login. */
static uint64_t find_salt_key(struct op *op, const struct local_backend *local, struct slice name)
{
	uint64_t key = 0;
	struct error *err = local->find_salt_key(op, local->accounts, name, &key);
	return err ? 0 : key;
}

static struct auth_identity identity_of(const struct login *login)
{
	struct auth_identity identity = {.account = login->account,
		.address = login->address,
		.is_by_former_address = login->is_by_former_address};
	uint8_t digest[SHA256_SIZE];
	sha256_of(login->password, digest);
	memcpy(identity.credential.bytes, digest, sizeof(identity.credential.bytes));
	return identity;
}

static struct error *find_identity(struct op *op, const struct auth_backend *backend,
	struct slice name, struct auth_identity *ret_identity, bool *ret_may_log_in)
{
	struct login login;
	TRY(find(op, (const struct local_backend *)backend, name, &login, ret_may_log_in));
	*ret_identity = identity_of(&login);
	return NULL;
}

static struct error *verify(struct op *op, const struct auth_backend *backend, struct slice name,
	struct slice password, struct auth_identity *ret_identity, bool *ret_is_valid)
{
	const struct local_backend *local = (const struct local_backend *)backend;
	struct login login;
	bool found, matches = false;
	TRY(find(op, local, name, &login, &found));
	TRY(password_check(op, found ? &login : NULL, password, &matches));
	*ret_is_valid = found && matches;
	if (!*ret_is_valid)
		return NULL;
	*ret_identity = identity_of(&login);
	if (hash_is_foreign(login.password))
		renew_password(op, local, &login, password);
	return NULL;
}

static struct error *find_scram_keys(struct op *op, const struct auth_backend *backend,
	struct slice name, struct scram_keys *ret_keys)
{
	const struct local_backend *local = (const struct local_backend *)backend;
	struct login login;
	bool found;
	TRY(find(op, local, name, &login, &found));
	/* The key is read for every name, so that the response time does not reveal which users
	 * exist. */
	uint64_t salt_key = find_salt_key(op, local, name);
	bool has_keys = found && login.scram_stored_key.len;
	if (!has_keys)
		fake_scram_parameters(op, name, salt_key, &login);
	*ret_keys =
		(struct scram_keys){.salt = login.scram_salt, .iterations = login.scram_iterations};
	if (has_keys) {
		ret_keys->stored_key = login.scram_stored_key;
		ret_keys->server_key = login.scram_server_key;
		ret_keys->identity = identity_of(&login);
	}
	return NULL;
}

struct local_backend local_backend_of(struct accounts *accounts)
{
	return (struct local_backend){
		.backend = {.verify = verify,
			.find_identity = find_identity,
			.find_scram_keys = find_scram_keys},
		.accounts = accounts,
		.find_login = account_find_login,
		.renew_password = user_renew_password,
		.find_salt_key = domain_salt_key,
	};
}
