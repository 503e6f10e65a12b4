/* Loads the scripts, keeps the names that they register, and calls their functions. */

#include <lauxlib.h>

#include "base/file_list.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/text_file.h"
#include "events/consumer/webhook.h"
#include "events/extension/internal.h"

METRIC_COUNTER(calls, "extension_calls_total", "Calls of Lua functions");
METRIC_COUNTER(failures, "extension_failures_total", "Lua calls that failed or exceeded a limit");

#define SCRIPTS_MAX 100
#define NAMES_MAX 200
#define NAME_LENGTH_MAX 64

struct extension_config extension_config;

/* clang-format off */
const struct setting extension_settings[] = {
	{"extensions.scripts", SETTING_TEXT, (void *)&extension_config.scripts, .default_value = "",
		.help = "A Lua script, or a directory of *.lua files."},
	{"extensions.max_memory", SETTING_BYTES, &extension_config.memory_bytes, .default_value = "16 MiB", .min = KIB(256), .max = MIB(1024),
		.help = "Maximum memory of one call of a Lua function."},
	{"extensions.max_instructions", SETTING_NUMBER, &extension_config.instructions, .default_value = "10000000", .min = 10000, .max = UINT64_C(100000000000),
		.help = "Maximum Lua instructions in one call."},
	{"extensions.http_timeout", SETTING_DURATION, &extension_config.http_timeout_ms, .default_value = "5 s", .min = 10, .max = 600000,
		.help = "Total timeout of one holdfast.http() request."},
	{},
};
/* clang-format on */

/* The names of the functions in the Lua table `holdfast` with which a script registers each enum
 * extension_kind. */
static const char *const registrars[EXTENSION_KIND_COUNT] = {
	"condition", "action", "listener", "get", "post", "imap_command"};

/* The loaded scripts, which last for the life of the process. */
static struct {
	bool is_done;
	struct arena arena;
	struct slice chunks[SCRIPTS_MAX]; /* the compiled scripts */
	size_t chunk_count;
	struct {
		enum extension_kind kind;
		const char *name;
	} names[NAMES_MAX];
	size_t name_count;
} loaded;

const char *extension_name_at(enum extension_kind kind, size_t index)
{
	for (size_t i = 0; i < loaded.name_count; i++)
		if (loaded.names[i].kind == kind && !index--)
			return loaded.names[i].name;
	return NULL;
}

const char *extension_find(enum extension_kind kind, struct slice name)
{
	for (size_t i = 0; i < loaded.name_count; i++) {
		struct slice known = slice_from_cstr(loaded.names[i].name);
		if (loaded.names[i].kind == kind &&
			(kind == EXTENSION_IMAP ? slice_equal_nocase : slice_equal)(known, name))
			return loaded.names[i].name;
	}
	return NULL;
}

/* Registers a name. Returns NULL, or a text that says why the name is refused. */
static const char *add_name(enum extension_kind kind, struct slice name)
{
	bool is_valid = name.len && name.len <= NAME_LENGTH_MAX, is_upper = true;
	for (size_t i = 0; i < name.len; i++) {
		char c = AT(name, i);
		is_valid &= ascii_is_alpha(c) || ascii_is_digit(c) || c == '-' || c == '_';
		is_upper &= ascii_upper(c) == c;
	}
	if (!is_valid)
		return "a name has 1 to 64 letters, digits, '-' or '_'";
	if (kind == EXTENSION_IMAP && (!is_upper || AT(name, 0) != 'X'))
		return "an IMAP command is in upper case and starts with X";
	if (kind == EXTENSION_LISTENER && !webhook_event_named(name))
		return "there is no such event";
	if (extension_find(kind, name))
		return "the name is registered twice";
	if (loaded.name_count == NAMES_MAX)
		return "there are too many functions";
	loaded.names[loaded.name_count].kind = kind;
	loaded.names[loaded.name_count++].name = arena_cstr(&loaded.arena, name);
	return NULL;
}

static const char *push_key(lua_State *lua, enum extension_kind kind, const char *name)
{
	return lua_pushfstring(lua, "holdfast.%s %s", registrars[kind], name);
}

static int register_function(lua_State *lua)
{
	enum extension_kind kind = (enum extension_kind)lua_tointeger(lua, lua_upvalueindex(1));
	struct slice name;
	name.ptr = luaL_checklstring(lua, 1, &name.len);
	luaL_checktype(lua, 2, LUA_TFUNCTION);
	const char *problem = !sandbox_of(lua)->is_loading
				      ? "only the top level of a script can register"
			      : loaded.is_done ? NULL
					       : add_name(kind, name);
	luaL_argcheck(lua, !problem, 1, problem);
	push_key(lua, kind, name.ptr);
	lua_pushvalue(lua, 2);
	lua_rawset(lua, LUA_REGISTRYINDEX);
	return 0;
}

static int run_top_level(lua_State *lua)
{
	sandbox_of(lua)->is_loading = true;
	lua_getglobal(lua, "holdfast");
	for (int kind = 0; kind < EXTENSION_KIND_COUNT; kind++) {
		lua_pushinteger(lua, kind);
		lua_pushcclosure(lua, register_function, 1);
		lua_setfield(lua, -2, registrars[kind]);
	}
	for (size_t i = 0; i < loaded.chunk_count; i++) {
		if (luaL_loadbufferx(lua, loaded.chunks[i].ptr, loaded.chunks[i].len, "", "b") !=
			LUA_OK)
			return lua_error(lua);
		lua_call(lua, 0, 0);
	}
	sandbox_of(lua)->is_loading = false;
	return 0;
}

/* ---- Loading ---- */

struct source {
	const char *name;
	struct slice text;
};

static int keep_bytes(lua_State *lua, const void *bytes, size_t count, void *chunk)
{
	buf_append(chunk, slice_of(bytes, count));
	return 0;
}

static int compile(lua_State *lua)
{
	const struct source *source = sandbox_of(lua)->context;
	struct buf chunk = buf_in(&loaded.arena);
	if (luaL_loadbufferx(lua, source->text.ptr, source->text.len, source->name, "t") != LUA_OK)
		return lua_error(lua);
	lua_dump(lua, keep_bytes, &chunk, 0);
	loaded.chunks[loaded.chunk_count++] = buf_as_slice(&chunk);
	return 0;
}

static struct error *load_file(struct op *op, const char *path)
{
	struct source source = {.name = arena_printf(&op->arena, "@%s", path)};
	if (loaded.chunk_count == SCRIPTS_MAX)
		return op_fail(op, ERR_INVALID, "there can be at most %d scripts", SCRIPTS_MAX);
	TRY(text_file_read(op, path, MIB(1), &source.text));
	return sandbox_run(&(struct sandbox){.op = op, .context = &source}, compile);
}

static struct error *load_all(struct op *op, const char *path)
{
	const char **files;
	size_t count;
	TRY(file_list(op, path, ".lua", &files, &count));
	for (size_t i = 0; i < count; i++)
		TRY(load_file(op, files[i]));
	return sandbox_run(&(struct sandbox){.op = op}, run_top_level);
}

struct error *extensions_load(struct op *op, const char **ret_setting)
{
	if (loaded.is_done || !extension_config.scripts)
		return NULL;
	*ret_setting = "extensions.scripts";
	loaded.chunk_count = loaded.name_count = 0;
	struct error *err = load_all(op, extension_config.scripts);
	loaded.is_done = !err;
	return err ? op_fail(op, ERR_INVALID, "%s", err->message) : NULL;
}

/* ---- Calling ---- */

struct call {
	enum extension_kind kind;
	const char *name;
	json_t *argument, *result;
};

static int run_call(lua_State *lua)
{
	struct call *call = sandbox_of(lua)->context;
	run_top_level(lua);
	push_key(lua, call->kind, call->name);
	lua_rawget(lua, LUA_REGISTRYINDEX);
	value_push(lua, call->argument);
	if (sandbox_of(lua)->message)
		message_methods_add(lua);
	lua_call(lua, 1, 1);
	/* A condition may return whatever Lua takes as true, such as a match. */
	if (call->kind == EXTENSION_CONDITION)
		call->result = json_boolean(lua_toboolean(lua, -1));
	else if (call->kind != EXTENSION_LISTENER)
		value_take(lua, -1, &call->result);
	return 0;
}

struct error *extension_call(struct op *op, enum extension_kind kind, const char *name,
	json_t *argument, json_t **ret_result)
{
	return extension_call_about(op, kind, name, argument, NULL, ret_result);
}

struct error *extension_call_about(struct op *op, enum extension_kind kind, const char *name,
	json_t *argument, struct extension_message *message, json_t **ret_result)
{
	struct call call = {kind, name, argument, NULL};
	struct error *err = sandbox_run(
		&(struct sandbox){.op = op, .message = message, .context = &call}, run_call);
	json_decref(argument);
	metric_add(&calls, 1);
	*ret_result = err ? NULL : call.result;
	if (err)
		json_decref(call.result);
	if (err && err->kind == ERR_INTERNAL) {
		metric_add(&failures, 1);
		log_warn(op, "extension-failed", FIELD_TEXT("kind", registrars[kind]),
			FIELD_TEXT("name", name), FIELD_ERROR(op, err));
	}
	return err;
}
