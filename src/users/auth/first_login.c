/* Creates a user at the first OpenID Connect login, unless the address is in use or carries
 * rights. */

#include "users/auth/first_login.h"

#include "base/log.h"
#include "users/auth/server_rights.h"
#include "users/directory/accounts.h"
#include "users/directory/login_terms.h"
#include "users/directory/tenants/tenants.h"

/* No user with one of these local parts is created, because reports go to them, and certificate
 * authorities accept them as proof of owning a domain. */
#define ROLE_NAMES SLICE("abuse admin administrator hostmaster postmaster root webmaster")

static bool carries_rights(struct op *op, struct accounts *accounts, const struct address *address)
{
	for (enum server_right right = 0; right < SERVER_RIGHT_COUNT; right++)
		if (server_right_is_listed(op, accounts, right, address->text))
			return true;
	return slice_has_word(ROLE_NAMES, address->local) ||
	       slice_equal_nocase(address->local, slice_from_cstr(account_config.quota_admin));
}

struct error *first_login_create_user(struct op *op, struct accounts *accounts, struct slice name)
{
	struct address address;
	bool is_unclaimed, is_suspended;
	/* An invalid name is an unknown user, which the caller reports. */
	if (address_normalise(op, accounts, name, &address) ||
		address_must_suit_user(op, &address) || slice_find_char(name, '+') < name.len ||
		carries_rights(op, accounts, &address))
		return NULL;
	TRY(address_is_unclaimed(op, accounts, &address, &is_unclaimed));
	TRY(tenant_is_suspended(op, accounts, address.text, &is_suspended));
	if (!is_unclaimed || is_suspended)
		return NULL;

	struct error *err =
		user_create(op, accounts, address.text, &(struct password_record){0}, NULL);
	if (!err)
		log_info(op, "oidc-user-created", FIELD_SLICE("user", address.text));
	/* ERR_EXISTS is no failure, because a client may open several connections at its first
	 * login. */
	return err && err->kind != ERR_EXISTS ? err : NULL;
}
