/* Makes Lua states that are limited in memory and instructions, and have no files or processes. */

#include <lauxlib.h>
#include <lualib.h>
#include <stdlib.h>

#include "events/extension/internal.h"

#define HOOK_EVERY 1000

static void *allocate(void *context, void *block, size_t old_size, size_t size)
{
	struct sandbox *sandbox = context;
	size_t held = block ? old_size : 0;
	if (size > held && size - held > extension_config.memory_bytes - sandbox->bytes)
		return NULL;
	if (!size)
		free(block);
	void *moved = size ? realloc(block, size) : NULL;
	if (moved || !size)
		sandbox->bytes = sandbox->bytes - held + size;
	return moved;
}

/* Past the limit every instruction fails, so pcall cannot keep a script alive. */
static void count_instructions(lua_State *lua, lua_Debug *where)
{
	struct sandbox *sandbox = sandbox_of(lua);
	sandbox->instructions += HOOK_EVERY;
	if (sandbox->instructions <= extension_config.instructions)
		return;
	lua_sethook(lua, count_instructions, LUA_MASKCOUNT, 1);
	luaL_error(lua, "extensions.max_instructions was exceeded");
}

/* Replaces setmetatable() with a version that refuses __gc, because a finaliser would run without
 * the instruction limit. */
static int set_metatable(lua_State *lua)
{
	luaL_checktype(lua, 1, LUA_TTABLE);
	lua_settop(lua, 2);
	if (!lua_isnil(lua, 2)) {
		luaL_checktype(lua, 2, LUA_TTABLE);
		lua_pushliteral(lua, "__gc");
		luaL_argcheck(lua, lua_rawget(lua, 2) == LUA_TNIL, 2, "__gc is not available");
		lua_pop(lua, 1);
	}
	lua_setmetatable(lua, 1);
	return 1;
}

static int open_libraries(lua_State *lua)
{
	static const luaL_Reg libraries[] = {{LUA_GNAME, luaopen_base},
		{LUA_STRLIBNAME, luaopen_string}, {LUA_TABLIBNAME, luaopen_table},
		{LUA_MATHLIBNAME, luaopen_math}, {LUA_UTF8LIBNAME, luaopen_utf8}};
	/* xpcall is removed because its handler, like a finaliser, would run without the
	 * instruction limit. */
	static const char *const removed[] = {
		"dofile", "loadfile", "load", "print", "warn", "xpcall"};
	static const char *const of_os[] = {"time", "date"};
	for (size_t i = 0; i < ARRAY_SIZE(libraries); i++)
		luaL_requiref(lua, libraries[i].name, libraries[i].func, 1);
	for (size_t i = 0; i < ARRAY_SIZE(removed); i++) {
		lua_pushnil(lua);
		lua_setglobal(lua, removed[i]);
	}
	lua_register(lua, "setmetatable", set_metatable);
	luaL_requiref(lua, LUA_OSLIBNAME, luaopen_os, 0);
	lua_newtable(lua);
	for (size_t i = 0; i < ARRAY_SIZE(of_os); i++) {
		lua_getfield(lua, -2, of_os[i]);
		lua_setfield(lua, -2, of_os[i]);
	}
	lua_setglobal(lua, LUA_OSLIBNAME);
	lua_newtable(lua);
	services_add(lua);
	lua_setglobal(lua, "holdfast");
	return 0;
}

static int run_protected(lua_State *lua, lua_CFunction function)
{
	lua_pushcfunction(lua, function);
	return lua_pcall(lua, 0, 0, 0);
}

struct error *sandbox_run(struct sandbox *sandbox, lua_CFunction body)
{
	struct error *err = NULL;
	lua_State *lua = lua_newstate(allocate, sandbox);
	int status = LUA_ERRMEM;
	if (lua) {
		*(struct sandbox **)lua_getextraspace(lua) = sandbox;
		lua_sethook(lua, count_instructions, LUA_MASKCOUNT, HOOK_EVERY);
		status = run_protected(lua, open_libraries);
	}
	if (status == LUA_OK)
		status = run_protected(lua, body);
	if (status == LUA_ERRMEM)
		err = op_fail(sandbox->op, ERR_INTERNAL, "extensions.max_memory was exceeded");
	else if (status != LUA_OK && lua_islightuserdata(lua, -1))
		err = lua_touserdata(lua, -1);
	else if (status != LUA_OK)
		err = op_fail(sandbox->op, ERR_INTERNAL, "%.500s",
			lua_type(lua, -1) == LUA_TSTRING ? lua_tostring(lua, -1)
							 : "an error without a text");
	if (lua)
		lua_close(lua);
	return err;
}
