/* James's routes for the connections of the node that gets the request. */

#include "admin/james/call.h"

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

/* clang-format off */
const struct james_route james_connection_routes[] = {
	{"GET", "servers/channels", 200, list_channels, "offset limit"},
	{"GET", "servers/channels/*", 200, list_channels, "offset limit"},
	{"GET", "servers/connectedUsers", 200, list_connected_users},
	{0},
};
/* clang-format on */
