#pragma once

/* What the files of events/extension share. */

#include <lua.h>

#include "base/buf.h"
#include "events/extension/message.h"

struct extension_config {
	const char *scripts;
	uint64_t memory_bytes, instructions, http_timeout_ms;
};
extern struct extension_config extension_config;

/* One Lua state. */
struct sandbox {
	struct op *op;
	uint64_t bytes, instructions;      /* the amounts used so far */
	bool is_loading;                   /* the scripts' top level is running */
	struct extension_message *message; /* may be NULL */
	void *context;
};

static inline struct sandbox *sandbox_of(lua_State *lua)
{
	return *(struct sandbox **)lua_getextraspace(lua);
}

/* Runs `body` in a new state with the safe libraries and the table `holdfast`. ERR_INTERNAL has
 * Lua's message. A light userdata that is raised is a struct error, and is returned as it is. */
MUST_CHECK struct error *sandbox_run(struct sandbox *sandbox, lua_CFunction body);

/* Adds log, fail, folders and http to the table on top of the stack. */
void services_add(lua_State *lua);

/* Gives the table on top of the stack the methods of the sandbox's message. */
void message_methods_add(lua_State *lua);

/* Each of the functions below may raise a Lua error. */
struct op *service_begin(lua_State *lua, uint64_t cost); /* `cost` is in Lua instructions */
struct slice service_text_at(lua_State *lua, int index);
NORETURN void service_raise(lua_State *lua, struct error *err);
void value_push(lua_State *lua, const json_t *value);
/* Converts a Lua value to JSON. The caller must release *ret_value even after a Lua error. A
 * sequence or an empty table becomes an array. */
void value_take(lua_State *lua, int index, json_t **ret_value);
