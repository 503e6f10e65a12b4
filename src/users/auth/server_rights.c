/* Matches an address against the lists in admin.users and auth.administrators. */

#include "users/auth/server_rights.h"

#include "base/log.h"
#include "users/auth/login_name.h"
#include "users/auth/settings.h"

const char *const server_right_settings[] = {"admin.users", "auth.administrators"};
const char *admin_users;

bool server_right_is_listed(
	struct op *op, struct accounts *accounts, enum server_right right, struct slice address)
{
	bool is_console = right == SERVER_RIGHT_CONSOLE;
	struct slice rest = slice_from_cstr(is_console ? admin_users : login_config.administrators),
		     name;
	struct address listed;
	/* "ann+admin@" in the list must not make ann@ an administrator. */
	while (login_list_next(&rest, &name))
		if (!address_normalise(op, accounts,
			    is_console ? name : login_name_qualify(op, name), &listed) &&
			!listed.detail.len && slice_equal(listed.text, address))
			return true;
	return false;
}

struct error *server_right_check(struct op *op, struct accounts *accounts, enum server_right right,
	struct slice address, bool *ret_has)
{
	struct user_info user;
	*ret_has = false;
	if (!server_right_is_listed(op, accounts, right, address))
		return NULL;
	TRY(user_get(op, accounts, address, &user));
	*ret_has = !server_rights_need_confirming(&user);
	if (!*ret_has)
		log_warn(op, "rights-not-confirmed", FIELD_SLICE("user", address),
			FIELD_TEXT("setting", server_right_settings[right]));
	return NULL;
}
