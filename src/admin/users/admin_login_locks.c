/* The routes that show and lift the locks that wrong passwords have caused. */

#include "admin/admin_private.h"
#include "base/clock.h"
#include "mail/store/store.h"
#include "storage/cluster/nodes.h"
#include "users/auth/guess_limit.h"
#include "users/auth/known_clients.h"

static const struct admin_field lock_fields[] = {
	{"client_address", ADMIN_TEXT,
		"An IP address, or * for all from which the user has not logged in lately"},
	{"limit", ADMIN_TEXT, "The setting whose limit is reached"},
	{"seconds", ADMIN_NUMBER, "The time until the next attempt is checked"},
	{0},
};
static const struct admin_field locks_fields[] = {
	{"locks", ADMIN_LIST, "At most 100 locks of this node", .fields = lock_fields}, {0}};
static const struct admin_field unlock_query[] = {
	{"client_address", ADMIN_TEXT,
		"Also treat this IP address as one that the user has logged in from",
		ADMIN_OPTIONAL, 1, 64},
	{0},
};

static struct error *list_locks(struct admin_request *request)
{
	struct user_info user;
	struct login_lock *locks;
	TRY(admin_path_user(request, &user));
	size_t count = guess_list_locks(&request->op, request->context->auth, user.address, &locks);
	json_t *list = json_array();
	for (size_t i = 0; i < count; i++)
		json_array_append_new(
			list, json_pack("{s:s, s:s, s:I}", "client_address",
				      *locks[i].client ? locks[i].client : "*", "limit",
				      locks[i].setting, "seconds", (json_int_t)locks[i].seconds));
	request->answer = json_pack("{s:o}", "locks", list);
	return NULL;
}

static struct error *unlock_elsewhere(
	struct admin_request *request, struct account_id account, const char *client)
{
	struct engine *engine = mail_store_engine(request->context->store);
	const struct ended_account unlocked = {
		account.uuid, clock_realtime_us(), true, slice_from_cstr(client)};
	if (!engine->is_shared)
		return NULL;
	struct error *err = node_announce_ended(&request->op, engine, &unlocked);
	return err ? op_fail(&request->op, ERR_UNCERTAIN,
			     "the user is unlocked here, but perhaps not on other nodes: %s",
			     error_chain(&request->op.arena, err))
		   : NULL;
}

static struct error *unlock(struct admin_request *request)
{
	struct op *op = &request->op;
	struct slice client = admin_argument(request, "client_address");
	struct peer_address peer = {0};
	struct user_info user;
	struct login_lock *locks;
	TRY(admin_path_user(request, &user));
	if (client.len && !peer_address_parse(client, &peer))
		return op_fail(op, ERR_INVALID, "the client's address must be an IP address");
	known_client_add(user.account, peer.text);
	guess_forget(op, request->context->auth, user.address);
	TRY(unlock_elsewhere(request, user.account, peer.text));
	if (!user.is_enabled)
		request->warning = "the user is disabled, and still cannot log in";
	else if (guess_list_locks(op, request->context->auth, user.address, &locks))
		request->warning = arena_printf(&op->arena,
			"%s stays locked for all names; if the user is there, unlock again with "
			"that client address",
			locks->client);
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/locks", ADMIN_OPERATE, ADMIN_PATH_DOMAIN, 200, list_locks, "Lists where wrong passwords keep a user out of this node", NULL, NULL, locks_fields},
	{"DELETE", "v1/users/{address}/locks", ADMIN_OPERATE, ADMIN_PATH_DOMAIN, 204, unlock, "Forgets the wrong passwords for a user on every node", unlock_query},
};
/* clang-format on */

const struct admin_routes admin_login_lock_routes = ADMIN_ROUTES(routes);
