/* Converts between JSON values and Lua values. */

#include <lauxlib.h>

#include "events/extension/internal.h"

#define DEPTH_MAX 32
/* A table can name one value many times, so Lua's memory limit does not bound the result. */
#define RESULT_BYTES_MAX MIB(4)
#define VALUE_OVERHEAD 64

json_t *extension_string(struct slice bytes)
{
	return json_stringn_nocheck(bytes.len ? bytes.ptr : "", bytes.len);
}

void value_push(lua_State *lua, const json_t *value)
{
	json_t *container = (json_t *)(uintptr_t)value, *member;
	const char *key;
	luaL_checkstack(lua, 3, NULL);
	switch (value ? json_typeof(value) : JSON_NULL) {
	case JSON_OBJECT:
		lua_newtable(lua);
		json_object_foreach(container, key, member)
		{
			value_push(lua, member);
			lua_setfield(lua, -2, key);
		}
		break;
	case JSON_ARRAY:
		lua_newtable(lua);
		for (size_t i = 0; i < json_array_size(value); i++) {
			value_push(lua, json_array_get(value, i));
			lua_rawseti(lua, -2, (lua_Integer)i + 1);
		}
		break;
	case JSON_STRING:
		lua_pushlstring(lua, json_string_value(value), json_string_length(value));
		break;
	case JSON_INTEGER:
		lua_pushinteger(lua, json_integer_value(value));
		break;
	case JSON_REAL:
		lua_pushnumber(lua, json_real_value(value));
		break;
	case JSON_TRUE:
	case JSON_FALSE:
		lua_pushboolean(lua, json_is_true(value));
		break;
	case JSON_NULL:
		lua_pushnil(lua);
		break;
	}
}

static bool is_sequence(lua_State *lua, int index)
{
	lua_Unsigned count = 0;
	for (lua_pushnil(lua); lua_next(lua, index); lua_pop(lua, 1))
		count++;
	return count == lua_rawlen(lua, index);
}

/* Converts the value on top of the stack to JSON. A table becomes an empty array or object, which
 * fill() completes. */
static json_t *shell_of(lua_State *lua, size_t *inout_bytes)
{
	json_t *value = NULL;
	int type = lua_type(lua, -1);
	*inout_bytes += VALUE_OVERHEAD + (type == LUA_TSTRING ? lua_rawlen(lua, -1) : 0);
	if (*inout_bytes > RESULT_BYTES_MAX)
		luaL_error(lua, "the result is too large");
	if (type == LUA_TNIL)
		value = json_null();
	else if (type == LUA_TBOOLEAN)
		value = json_boolean(lua_toboolean(lua, -1));
	else if (type == LUA_TNUMBER)
		value = lua_isinteger(lua, -1) ? json_integer(lua_tointeger(lua, -1))
					       : json_real(lua_tonumber(lua, -1));
	else if (type == LUA_TSTRING)
		value = json_stringn(lua_tostring(lua, -1), lua_rawlen(lua, -1));
	else if (type == LUA_TTABLE)
		value = is_sequence(lua, lua_gettop(lua)) ? json_array() : json_object();
	if (!value)
		luaL_error(lua, "a result can hold only tables, UTF-8 strings, finite numbers and "
				"booleans");
	return value;
}

/* Each value joins its parent before it is filled, so an error leaks nothing. */
static void fill(lua_State *lua, json_t *parent, unsigned depth, size_t *inout_bytes)
{
	int table = lua_gettop(lua);
	if (depth > DEPTH_MAX)
		luaL_error(lua, "the result is nested too deeply");
	luaL_checkstack(lua, 6, NULL);
	for (lua_Unsigned i = 1; json_is_array(parent) && i <= lua_rawlen(lua, table); i++) {
		lua_rawgeti(lua, table, (lua_Integer)i);
		json_t *item = shell_of(lua, inout_bytes);
		json_array_append_new(parent, item);
		fill(lua, item, depth + 1, inout_bytes);
		lua_pop(lua, 1);
	}
	if (!json_is_object(parent))
		return;
	for (lua_pushnil(lua); lua_next(lua, table); lua_pop(lua, 1)) {
		if (lua_type(lua, -2) != LUA_TSTRING)
			luaL_error(
				lua, "a table in a result must be a list or have only string keys");
		*inout_bytes += lua_rawlen(lua, -2);
		json_t *member = shell_of(lua, inout_bytes);
		if (json_object_set_new(parent, lua_tostring(lua, -2), member) != 0)
			luaL_error(lua, "a key in a result must be UTF-8");
		fill(lua, member, depth + 1, inout_bytes);
	}
}

void value_take(lua_State *lua, int index, json_t **ret_value)
{
	size_t bytes = 0;
	luaL_checkstack(lua, 4, NULL);
	lua_pushvalue(lua, index);
	*ret_value = shell_of(lua, &bytes);
	fill(lua, *ret_value, 0, &bytes);
	lua_pop(lua, 1);
}
