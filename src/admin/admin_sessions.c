/* Routes for the client sessions. */

#include "admin/admin_private.h"
#include "admin/users/admin_user_tokens.h"
#include "net/session/session.h"

static const struct admin_field session_fields[] = {
	{"session", ADMIN_NUMBER, "The session number on this node"},
	{"protocol", ADMIN_TEXT, "imap, pop3, smtp, submission or lmtp"},
	{"peer", ADMIN_TEXT, "The client's address"},
	{"tls", ADMIN_BOOL, "Whether the connection uses TLS"},
	{"since_us", ADMIN_TIME, "Connection time"},
	{"account", ADMIN_UUID, "The logged-in account, or null", ADMIN_NULLABLE},
	{"address", ADMIN_TEXT, "The logged-in user's address; null if there is no such local user",
		ADMIN_NULLABLE},
	{0},
};
static const struct admin_field sessions_fields[] = {
	{"sessions", ADMIN_LIST, "Sorted by number", .fields = session_fields}, {0}};
static const struct admin_field list_query[] = {
	{"address", ADMIN_TEXT, "Only this user", ADMIN_OPTIONAL, 1, 320}, {0}};

static json_t *session_json(struct admin_request *request, const struct session_info *info)
{
	struct op *op = &request->op;
	struct slice address = SLICE_NONE;
	json_t *account = json_null();
	if (info->is_signed_in) {
		struct error *err = account_address(op, request->context->accounts,
			(struct account_id){info->account}, &address);
		if (err)
			address = SLICE_NONE;
		account = json_string(uuid_text(&op->arena, info->account));
	}
	return json_pack("{s:I, s:s, s:s, s:b, s:I, s:o, s:o}", "session", (json_int_t)info->number,
		"protocol", info->protocol, "peer", info->peer, "tls", info->is_tls, "since_us",
		(json_int_t)info->begun_us, "account", account, "address",
		address.ptr ? admin_json_text(address) : json_null());
}

/* The number is zero-padded, so that cursors sort like the numbers. */
static struct slice cursor_of(struct arena *arena, const struct session_info *info)
{
	return slice_printf(arena, "%020llu", (unsigned long long)info->number);
}

static struct error *list_sessions(struct admin_request *request)
{
	struct session_info *sessions;
	size_t count;
	struct user_info user = {0};
	struct slice wanted = admin_argument(request, "address");
	if (wanted.len)
		TRY(user_get(&request->op, request->context->accounts, wanted, &user));
	struct admin_page page = admin_page_begin(request);
	session_list(&request->op, &sessions, &count);
	for (size_t i = 0; i < count; i++) {
		struct slice name = cursor_of(&request->op.arena, &sessions[i]);
		bool is_meant =
			!wanted.len || (sessions[i].is_signed_in &&
					       uuid_equal(sessions[i].account, user.account.uuid));
		if (is_meant && admin_page_wants(&page, name))
			admin_page_add(&page, name, session_json(request, &sessions[i]));
	}
	admin_page_end(request, &page, "sessions");
	return NULL;
}

static struct error *disconnect(struct admin_request *request)
{
	uint64_t number;
	if (slice_parse_u64(request->parts[2], &number) && session_disconnect(number))
		return NULL;
	return op_fail(&request->op, ERR_NOT_FOUND, "session not found on this node");
}

static struct error *disconnect_user(struct admin_request *request)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	return admin_end_sessions(request, user.account);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/sessions", ADMIN_READ, ADMIN_SERVER, 200, list_sessions, "Lists the client sessions on this node", list_query, NULL, sessions_fields, NULL, true},
	{"DELETE", "v1/sessions/{session}", ADMIN_OPERATE, ADMIN_SERVER, 204, disconnect, "Closes a session's connection at once"},
	{"DELETE", "v1/users/{address}/sessions", ADMIN_OPERATE, ADMIN_PATH_DOMAIN, 204, disconnect_user, "Closes a user's sessions on all nodes"},
};
/* clang-format on */
const struct admin_routes admin_session_routes = ADMIN_ROUTES(routes);
