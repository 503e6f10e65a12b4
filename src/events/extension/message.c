/* The methods by which a script reads a message and its parts, and asks for changes. They are in
 * metatables, so a script that iterates over its argument sees only data. */

#include <lauxlib.h>

#include "events/extension/internal.h"
#include "events/extension/stored.h"
#include "format/text/charset.h"

#define FIELDS_MAX 1000
#define NAME_MAX_BYTES 200
#define TYPE_MAX_BYTES 127
/* A read counts as this many Lua instructions, because it may be a request to a store. */
#define READ_INSTRUCTIONS 1000
#define BYTES_PER_INSTRUCTION 100

static struct extension_message *message_of(lua_State *lua)
{
	return sandbox_of(lua)->message;
}

static void check(lua_State *lua, struct error *err)
{
	if (err)
		service_raise(lua, err);
}

static void push_text(lua_State *lua, struct slice text)
{
	lua_pushlstring(lua, text.len ? text.ptr : "", text.len);
}

static void push_lower(lua_State *lua, struct slice text)
{
	luaL_Buffer buffer;
	char *lower = luaL_buffinitsize(lua, &buffer, text.len);
	for (size_t i = 0; i < text.len; i++)
		lower[i] = ascii_lower(AT(text, i));
	luaL_pushresultsize(&buffer, text.len);
}

/* Charges a read against the instruction limit. A read that could never fit into the memory limit
 * is refused before it is made. */
static struct op *begin_read(lua_State *lua, uint64_t bytes)
{
	if (bytes > extension_config.memory_bytes)
		luaL_error(
			lua, "%I bytes do not fit into extensions.max_memory", (lua_Integer)bytes);
	return service_begin(lua, READ_INSTRUCTIONS + bytes / BYTES_PER_INSTRUCTION);
}

/* ---- Parts ---- */

static struct message_view *examine(lua_State *lua, struct view_part **ret_parts, size_t *ret_count)
{
	struct extension_message *message = message_of(lua);
	struct message_view *view;
	check(lua, message->examine(service_begin(lua, 0), message, &view));
	*ret_count = view_parts(view, ret_parts);
	return view;
}

/* The index of the part that is the first argument. */
static size_t part_at(lua_State *lua, struct message_view **ret_view, struct view_part **ret_part)
{
	struct view_part *parts;
	size_t count;
	*ret_view = examine(lua, &parts, &count);
	luaL_checktype(lua, 1, LUA_TTABLE);
	lua_pushliteral(lua, "number");
	lua_rawget(lua, 1);
	lua_Integer number = lua_tointeger(lua, -1);
	lua_pop(lua, 1);
	luaL_argcheck(lua, number >= 1 && (size_t)number <= count, 1, "expected a part");
	*ret_part = &parts[number - 1];
	return (size_t)number - 1;
}

static void push_header(lua_State *lua, struct message_view *view, struct view_header *header)
{
	size_t count = MIN_OF(header->count, (size_t)FIELDS_MAX);
	service_begin(lua, count * 10);
	lua_newtable(lua);
	for (size_t i = 0; i < count; i++) {
		push_lower(lua, header->fields[i].name);
		luaL_getsubtable(lua, -2, lua_tostring(lua, -1));
		push_text(lua, view_text(view, &header->fields[i]));
		lua_rawseti(lua, -2, (lua_Integer)lua_rawlen(lua, -2) + 1);
		lua_pop(lua, 2);
	}
}

static int read_content(lua_State *lua)
{
	struct extension_message *message = message_of(lua);
	struct message_view *view;
	struct view_part *part;
	struct slice content;
	size_t index = part_at(lua, &view, &part);
	struct op *op = begin_read(lua, message->body_size(message, index));
	check(lua, message->decode(op, message, index, &content));
	push_text(lua, content);
	return 1;
}

static bool is_leaf_type(struct slice type)
{
	size_t slash = slice_find_char(type, '/');
	bool is_valid = slash && slash + 1 < type.len && type.len <= TYPE_MAX_BYTES;
	for (size_t i = 0; i < type.len; i++) {
		char c = AT(type, i);
		is_valid &= i == slash || ascii_is_alpha(c) || ascii_is_digit(c) || c == '-' ||
			    c == '.' || c == '+' || c == '_';
	}
	return is_valid && !slice_starts_with_nocase(type, SLICE("multipart/")) &&
	       !slice_starts_with_nocase(type, SLICE("message/"));
}

/* Reads the options of a replacement. The Lua values are left on the stack, which keeps the
 * borrowed strings alive. */
static void read_options(lua_State *lua, int index, struct extension_replacement *replacement)
{
	luaL_checktype(lua, index, LUA_TTABLE);
	if (lua_getfield(lua, index, "type") != LUA_TNIL) {
		replacement->type = service_text_at(lua, -1);
		luaL_argcheck(lua, is_leaf_type(replacement->type), index,
			"expected a type such as text/plain, and not multipart or message");
	}
	if (lua_getfield(lua, index, "attachment") == LUA_TSTRING)
		replacement->file_name = service_text_at(lua, -1);
	replacement->is_attachment = lua_toboolean(lua, -1);
	luaL_argcheck(lua,
		replacement->file_name.len <= NAME_MAX_BYTES &&
			utf8_is_valid(replacement->file_name),
		index, "a file name is UTF-8 of at most 200 bytes");
}

static int replace_content(lua_State *lua)
{
	struct extension_message *message = message_of(lua);
	struct message_view *view;
	struct view_part *part;
	struct extension_replacement replacement = {.part = part_at(lua, &view, &part)};
	bool is_replaced = false;
	if (!message->replace)
		return luaL_error(lua, "only an action at data or send can replace a part");
	luaL_argcheck(lua, part->mime->kind == MIME_LEAF, 1, "the part contains other parts");
	replacement.content = service_text_at(lua, 2);
	if (!lua_isnoneornil(lua, 3))
		read_options(lua, 3, &replacement);
	struct op *op = begin_read(lua, replacement.content.len);
	check(lua, message->replace(op, message, &replacement, &is_replaced));
	lua_pushboolean(lua, is_replaced);
	return 1;
}

/* For __index: is the key this name? */
static bool asks_for(lua_State *lua, const char *name)
{
	return lua_type(lua, 2) == LUA_TSTRING && strcmp(lua_tostring(lua, 2), name) == 0;
}

static int push_method(lua_State *lua, const luaL_Reg *methods)
{
	while (methods->name && !asks_for(lua, methods->name))
		methods++;
	if (methods->name)
		lua_pushcfunction(lua, methods->func);
	return methods->name ? 1 : 0;
}

/* For __index: stores the value on top under the key, so that it is made only once. */
static int remember(lua_State *lua)
{
	luaL_checktype(lua, 1, LUA_TTABLE);
	lua_pushvalue(lua, 2);
	lua_pushvalue(lua, -2);
	lua_rawset(lua, 1);
	return 1;
}

static int index_part(lua_State *lua)
{
	static const luaL_Reg methods[] = {
		{"content", read_content}, {"replace", replace_content}, {0}};
	struct message_view *view;
	struct view_part *part;
	if (!asks_for(lua, "headers"))
		return push_method(lua, methods);
	part_at(lua, &view, &part);
	push_header(lua, view, view_part_header(view, part));
	return remember(lua);
}

static void push_metatable(lua_State *lua, lua_CFunction index)
{
	lua_newtable(lua);
	lua_pushcfunction(lua, index);
	lua_setfield(lua, -2, "__index");
}

static void push_part(lua_State *lua, struct message_view *view, const struct view_part *part)
{
	lua_newtable(lua);
	push_lower(lua, part->mime->type);
	lua_pushliteral(lua, "/");
	push_lower(lua, part->mime->subtype);
	lua_concat(lua, 3);
	lua_setfield(lua, -2, "type");
	push_lower(lua, part->mime->disposition);
	lua_setfield(lua, -2, "disposition");
	lua_pushinteger(lua, part->mime->depth);
	lua_setfield(lua, -2, "depth");
	lua_pushboolean(lua, part->mime->kind == MIME_LEAF);
	lua_setfield(lua, -2, "leaf");
	/* The decoded name is released at once, because this runs for every recipient, and the
	 * view's arena would keep growing. */
	struct arena_mark mark = arena_mark(view->arena);
	push_text(lua, view_part_file_name(view, part));
	arena_release(view->arena, mark);
	lua_setfield(lua, -2, "name");
}

static int list_parts(lua_State *lua)
{
	struct extension_message *message = message_of(lua);
	struct view_part *parts;
	size_t count;
	struct message_view *view = examine(lua, &parts, &count);
	service_begin(lua, count * 50);
	push_metatable(lua, index_part);
	lua_createtable(lua, (int)count, 0);
	for (size_t i = 0; i < count; i++) {
		push_part(lua, view, &parts[i]);
		lua_pushinteger(lua, (lua_Integer)i + 1);
		lua_setfield(lua, -2, "number");
		lua_pushinteger(lua, (lua_Integer)message->body_size(message, i));
		lua_setfield(lua, -2, "size");
		lua_pushvalue(lua, -3);
		lua_setmetatable(lua, -2);
		lua_rawseti(lua, -2, (lua_Integer)i + 1);
	}
	return 1;
}

/* ---- The whole message ---- */

static int read_raw(lua_State *lua)
{
	struct extension_message *message = message_of(lua);
	struct slice bytes = SLICE_NONE;
	luaL_checktype(lua, 1, LUA_TTABLE);
	lua_Integer first = luaL_optinteger(lua, 2, 1);
	lua_Integer last = luaL_optinteger(lua, 3, LUA_MAXINTEGER);
	luaL_argcheck(lua, first >= 1, 2, "the first byte is number 1");
	luaL_argcheck(lua, last >= 0, 3, "must not be negative");
	uint64_t from = (uint64_t)first - 1, to = MIN_OF((uint64_t)last, message->size);
	if (from < to)
		check(lua, message->read(begin_read(lua, to - from), message, from, to, &bytes));
	push_text(lua, bytes);
	return 1;
}

static int push_stored_header(lua_State *lua)
{
	struct extension_message *message = message_of(lua);
	struct op *op = begin_read(lua, message->header_length);
	struct slice bytes;
	check(lua, message->read(op, message, 0, message->header_length, &bytes));
	struct message_view view = message_view_of(&op->arena, arena_dup(&op->arena, bytes));
	push_header(lua, &view, view_header(&view));
	return remember(lua);
}

static int change_flags(lua_State *lua, bool is_set)
{
	struct op *op = service_begin(lua, READ_INSTRUCTIONS);
	luaL_checktype(lua, 1, LUA_TTABLE);
	luaL_checkany(lua, 2);
	for (int i = 2; i <= lua_gettop(lua); i++) {
		const char *problem = message_changes_flag(
			&op->arena, message_of(lua)->changes, service_text_at(lua, i), is_set);
		luaL_argcheck(lua, !problem, i, problem);
	}
	return 0;
}

static int add_flags(lua_State *lua)
{
	return change_flags(lua, true);
}

static int remove_flags(lua_State *lua)
{
	return change_flags(lua, false);
}

static int move(lua_State *lua)
{
	struct op *op = service_begin(lua, READ_INSTRUCTIONS);
	luaL_checktype(lua, 1, LUA_TTABLE);
	struct slice path = service_text_at(lua, 2);
	luaL_argcheck(lua, path.len && path.len <= MAILBOX_PATH_MAX, 2, "expected a folder");
	message_of(lua)->changes->folder = arena_dup(&op->arena, path);
	return 0;
}

static int index_message(lua_State *lua)
{
	static const luaL_Reg reading[] = {{"raw", read_raw}, {"parts", list_parts}, {0}};
	static const luaL_Reg changing[] = {
		{"flag", add_flags}, {"unflag", remove_flags}, {"move", move}, {0}};
	bool is_stored = message_of(lua)->changes;
	if (is_stored && asks_for(lua, "headers"))
		return push_stored_header(lua);
	return push_method(lua, reading) || (is_stored && push_method(lua, changing));
}

void message_methods_add(lua_State *lua)
{
	push_metatable(lua, index_message);
	lua_setmetatable(lua, -2);
}
