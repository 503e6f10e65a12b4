/* James's routes for connections. Only the routes that close a named user's connections reach other
 * nodes. */

#include "admin/james/call.h"

#include "base/json_text.h"

#define SESSIONS(call)        \
	((struct james_list){ \
		V1("GET", "sessions", .query = {{"address", (call)->names[0]}}), "sessions"})

static json_t *channel_json(struct james_call *call, const json_t *session)
{
	const struct slice endpoint = james_text(session, "protocol");
	char *protocol = arena_cstr(&call->op->arena,
		slice_equal(endpoint, SLICE("submission")) ? SLICE("smtp") : endpoint);
	for (char *c = protocol; *c; c++)
		*c = ascii_upper(*c);

	return json_pack("{s:s, s:o, s:O, s:o, s:b, s:b, s:O, s:O, s:{}}", "protocol", protocol,
		"endpoint", admin_json_text(endpoint), "remoteAddress",
		json_object_get(session, "peer"), "connectionDate",
		james_time_json(james_integer(session, "since_us")), "isActive", true, "isOpen",
		true, "isEncrypted", json_object_get(session, "tls"), "username",
		json_object_get(session, "address"), "protocolSpecificInformation");
}

static struct error *list_channels(struct james_call *call)
{
	struct james_list list = SESSIONS(call);
	call->answer = json_array();
	while (james_next(call, &list))
		json_array_append_new(call->answer, channel_json(call, list.item));
	TRY(james_allow(call, 404, list.err));
	return james_window(call, call->answer);
}

static struct error *list_connected_users(struct james_call *call)
{
	struct james_list list = SESSIONS(call);
	json_t *seen = james_keep(call, json_object());
	while (james_next(call, &list))
		if (james_text(list.item, "address").len)
			json_object_set_new(
				seen, james_text(list.item, "address").ptr, json_true());
	call->answer = james_sorted_keys(&call->op->arena, seen);
	return list.err;
}

/* As in James, an unknown user counts as a user without connections. */
static struct error *disconnect(struct james_call *call, struct slice user)
{
	return james_allow(
		call, 404, james_v1(call, V1("DELETE", "users/*/sessions", {user}), NULL));
}

static struct error *disconnect_one(struct james_call *call)
{
	return disconnect(call, call->names[0]);
}

/* The whole list is read first, because clients reconnect while their sessions are being closed. */
static struct error *disconnect_all(struct james_call *call)
{
	struct james_list list = SESSIONS(call);
	struct slice *numbers = NULL;
	size_t count = 0;
	while (james_next(call, &list))
		if (james_text(list.item, "address").len) {
			const char *number = arena_printf(&call->op->arena, "%llu",
				(unsigned long long)james_integer(list.item, "session"));
			*ARENA_PUSH(&call->op->arena, numbers, count) = slice_from_cstr(number);
		}
	TRY(list.err);

	for (size_t i = 0; i < count; i++)
		TRY(james_allow(
			call, 404, james_v1(call, V1("DELETE", "sessions/*", {numbers[i]}), NULL)));
	return NULL;
}

static struct error *disconnect_many(struct james_call *call)
{
	const struct slice body = james_body_text(call);
	if (!body.len)
		return disconnect_all(call);

	const json_t *users = james_keep(call, json_loadb(body.ptr, body.len, 0, NULL));
	bool is_valid = json_is_array(users);
	for (size_t i = 0; i < json_array_size(users); i++)
		is_valid &= json_slice(json_array_get(users, i)).len != 0;
	if (!is_valid)
		return james_fail(call, 400, "the body must be empty, or an array of user names");

	/* A name that is not an address is reported last, so that the other users are still
	 * disconnected. */
	struct slice invalid = SLICE_NONE;
	for (size_t i = 0; i < json_array_size(users); i++) {
		const struct slice user = json_slice(json_array_get(users, i));
		struct error *err = disconnect(call, user);
		TRY(james_allow(call, 422, err));
		invalid = err ? user : invalid;
	}
	return invalid.len ? disconnect(call, invalid) : NULL;
}

/* clang-format off */
const struct james_route james_connection_routes[] = {
	{"GET", "servers/channels", 200, list_channels, "offset limit"},
	{"GET", "servers/channels/*", 200, list_channels, "offset limit"},
	{"DELETE", "servers/channels", 204, disconnect_many},
	{"DELETE", "servers/channels/*", 204, disconnect_one},
	{"GET", "servers/connectedUsers", 200, list_connected_users},
	{0},
};
/* clang-format on */
