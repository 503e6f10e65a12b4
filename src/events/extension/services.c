/* What a script can ask of the server. Everything that these allocate is in the operation's arena,
 * because a Lua error leaves a function at any point. */

#include <lauxlib.h>

#include "base/log.h"
#include "events/extension/internal.h"
#include "mail/store/mailbox.h"
#include "wire/http/http.h"

#define LOG_MAX 1000
#define RESPONSE_MAX MIB(1)
#define HEADERS_MAX 20
/* A request counts as this many Lua instructions, and a log line as a hundredth of that. The
 * default limit thus allows 100 requests. */
#define REQUEST_INSTRUCTIONS 100000

static struct {
	struct mail_store *store;
	struct accounts *accounts;
	struct http_client *http;
} server;

void extensions_connect(struct mail_store *store, struct accounts *accounts)
{
	server.store = store;
	server.accounts = accounts;
	if (extension_config.scripts && !server.http)
		server.http = http_client_new(
			&(struct http_config){.connect_ms = extension_config.http_timeout_ms,
				.timeout_ms = extension_config.http_timeout_ms});
}

struct slice service_text_at(lua_State *lua, int index)
{
	struct slice text;
	text.ptr = luaL_checklstring(lua, index, &text.len);
	return text;
}

void service_raise(lua_State *lua, struct error *err)
{
	lua_pushlightuserdata(lua, err);
	lua_error(lua);
	__builtin_unreachable();
}

/* The top level runs for every call and for --check, so it must have no effects. */
struct op *service_begin(lua_State *lua, uint64_t cost)
{
	struct sandbox *sandbox = sandbox_of(lua);
	if (sandbox->is_loading)
		luaL_error(lua, "this can be called only inside a registered function");
	sandbox->instructions += cost;
	if (sandbox->instructions > extension_config.instructions)
		luaL_error(lua, "extensions.max_instructions was exceeded");
	return sandbox->op;
}

static int write_log(lua_State *lua)
{
	struct slice text = slice_range(service_text_at(lua, 1), 0, LOG_MAX);
	struct op *op = service_begin(lua, REQUEST_INSTRUCTIONS / 100);
	log_info(op, "extension-log", FIELD_SLICE("text", text));
	return 0;
}

static int fail(lua_State *lua)
{
	struct slice text = slice_range(service_text_at(lua, 1), 0, LOG_MAX);
	struct op *op = service_begin(lua, REQUEST_INSTRUCTIONS / 100);
	service_raise(lua, op_fail(op, ERR_INVALID, SLICE_FMT, SLICE_ARG(text)));
}

static void set_number(lua_State *lua, const char *name, uint64_t value)
{
	lua_pushinteger(lua, (lua_Integer)value);
	lua_setfield(lua, -2, name);
}

static int list_folders(lua_State *lua)
{
	struct slice address = service_text_at(lua, 1);
	struct op *op = service_begin(lua, REQUEST_INSTRUCTIONS);
	struct mailbox_list list = {0};
	struct user_info user;
	struct error *err = user_get(op, server.accounts, address, &user);
	if (!err)
		err = mailbox_list(op, server.store, user.account, &list);
	if (err && (err->kind == ERR_NOT_FOUND || err->kind == ERR_INVALID))
		return 0;
	if (err)
		service_raise(lua, err);
	lua_newtable(lua);
	for (size_t i = 0; i < list.count; i++) {
		lua_newtable(lua);
		lua_pushlstring(lua, list.items[i].path.ptr, list.items[i].path.len);
		lua_setfield(lua, -2, "path");
		set_number(lua, "messages", list.items[i].messages);
		set_number(lua, "unseen", list.items[i].unseen);
		set_number(lua, "bytes", list.items[i].bytes);
		lua_rawseti(lua, -2, (lua_Integer)i + 1);
	}
	return 1;
}

static const char *line_at(lua_State *lua, int index, struct op *op)
{
	struct slice text = service_text_at(lua, index);
	for (size_t i = 0; i < text.len; i++)
		if ((unsigned char)AT(text, i) < ' ')
			luaL_error(lua, "a URL or header must not contain control characters");
	return arena_cstr(&op->arena, text);
}

static int send_http(lua_State *lua)
{
	static const char *const methods[] = {"GET", "POST", "PUT", "DELETE", NULL};
	struct op *op = service_begin(lua, REQUEST_INSTRUCTIONS);
	const char *headers[HEADERS_MAX];
	struct http_request request = {.method = methods[luaL_checkoption(lua, 1, NULL, methods)],
		.url = line_at(lua, 2, op),
		.body = lua_isnoneornil(lua, 3) ? SLICE_NONE : service_text_at(lua, 3),
		.headers = headers,
		.answer_max = RESPONSE_MAX};
	size_t count = lua_istable(lua, 4) ? lua_rawlen(lua, 4) : 0;
	luaL_argcheck(lua, count <= HEADERS_MAX, 4, "too many headers");
	for (; request.header_count < count; lua_pop(lua, 1)) {
		lua_rawgeti(lua, 4, (lua_Integer)request.header_count + 1);
		headers[request.header_count++] = line_at(lua, -1, op);
	}
	http_send(op, server.http, &request);
	if (!request.status)
		return luaL_error(lua, "the HTTP request failed: %s", request.problem);
	lua_pushinteger(lua, request.status);
	lua_pushlstring(lua, request.answer.len ? request.answer.ptr : "", request.answer.len);
	return 2;
}

void services_add(lua_State *lua)
{
	static const luaL_Reg services[] = {{"log", write_log}, {"fail", fail},
		{"folders", list_folders}, {"http", send_http}, {0}};
	luaL_setfuncs(lua, services, 0);
}
