/* Loading has two phases. The first reads the file and then the environment, which overrides it,
 * and validates each value without storing it. Only the second phase writes the settings'
 * variables, so a bad file changes nothing. Each value is also kept as text, with its line. A
 * reload compares those texts to find what has changed, and keeps the previous ones so that it can
 * be undone. */

#include "base/config/config.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/config/config_file.h"
#include "base/config/environment.h"
#include "base/config/removed.h"
#include "base/hash_map.h"
#include "base/sync.h"
#include "base/text_file.h"

#define FILE_MAX MIB(16)

/* The configured value of one setting. */
struct entry {
	const struct setting *row;
	char *value; /* as text; NULL if not set */
	size_t line;
	char *before; /* the previous value, if `is_changed` */
	size_t before_line;
	bool is_changed;
	char *read_value; /* the value from the read in progress */
	size_t read_line;
	bool is_from_environment;
};

/* Serialises calls of config_each_state() and reloads. */
static struct mutex lock = MUTEX_INIT;

struct config {
	struct entry *entries;
	size_t count;
	struct hash_map by_name;
	char *path;
};

struct config *config_new(const struct setting *const *tables, size_t table_count)
{
	struct config *config = HEAP_NEW(struct config);
	for (size_t i = 0; i < table_count; i++)
		for (const struct setting *row = tables[i]; row->name; row++)
			*HEAP_PUSH(config->entries, config->count) = (struct entry){.row = row};
	for (struct entry *entry = config->entries; entry < config->entries + config->count;
		entry++)
		hash_map_put(&config->by_name, slice_from_cstr(entry->row->name), entry);
	return config;
}

void config_free(struct config *config)
{
	if (!config)
		return;
	for (size_t i = 0; i < config->count; i++) {
		free(config->entries[i].value);
		free(config->entries[i].before);
		free(config->entries[i].read_value);
	}
	hash_map_done(&config->by_name);
	free(config->entries);
	free(config->path);
	free(config);
}

void config_each(const struct config *config,
	void (*visit)(void *context, const struct setting *row), void *context)
{
	for (size_t i = 0; i < config->count; i++)
		visit(context, config->entries[i].row);
}

/* Checks the value without storing it, and gives its one spelling: "yes" for "True". */
static struct error *normalise_value(struct op *op, const struct setting *row,
	const struct config_value *value, struct slice *ret_text)
{
	union {
		bool yes;
		uint64_t number;
		int choice;
	} scratch = {0};
	struct setting copy = *row;
	copy.target = &scratch;
	bool takes_list = row->type == SETTING_LIST || row->type == SETTING_WORDS;
	if (value->is_list && !takes_list)
		return op_fail(op, ERR_INVALID, "%s takes one value, not a list", row->name);
	/* In a text setting, null stays text: it may be a name or prefix that data is stored under.
	 */
	*ret_text = value->is_null && takes_list ? SLICE("") : value->text;
	if (setting_is_text(row))
		return setting_check_text(op, row, *ret_text);
	TRY(setting_store(op, &copy, value->text));
	if (row->type == SETTING_BOOL)
		*ret_text = scratch.yes ? SLICE("yes") : SLICE("no");
	else if (row->type == SETTING_CHOICE)
		*ret_text = slice_from_cstr(row->choices[scratch.choice]);
	return NULL;
}

/* A name may be spelled with "centre" or "center". */
static struct entry *find_entry(struct op *op, const struct config *config, struct slice name)
{
	struct entry *entry = hash_map_find(&config->by_name, name);
	size_t at = MIN_OF(slice_find(name, SLICE("centre")), slice_find(name, SLICE("center")));
	if (entry || at == name.len)
		return entry;
	char *other = arena_cstr(&op->arena, name);
	other[at + 4] = AT(name, at + 5);
	other[at + 5] = AT(name, at + 4);
	return hash_map_find(&config->by_name, slice_of(other, name.len));
}

static bool is_section(void *context, struct slice name)
{
	struct config *config = context;
	for (size_t i = 0; i < config->count; i++) {
		struct slice row = slice_from_cstr(config->entries[i].row->name);
		if (slice_starts_with(row, name) && row.len > name.len && AT(row, name.len) == '.')
			return true;
	}
	return false;
}

static struct error *take_unknown(
	struct op *op, struct slice name, const struct config_value *value)
{
	const struct removed_setting *removed = removed_setting_find(name);
	if (removed)
		return removed_setting_check(op, removed, value);
	return op_fail(op, ERR_INVALID, "unknown setting \"" SLICE_FMT "\"", SLICE_ARG(name));
}

static struct error *take_value(
	struct op *op, void *context, struct slice name, const struct config_value *value)
{
	struct slice text = SLICE("");
	struct config *config = context;
	struct entry *entry = find_entry(op, config, name);
	if (!entry && is_section(config, name))
		return op_fail(op, ERR_INVALID,
			"\"" SLICE_FMT
			"\" is a section; indent its settings below it as \"name: value\"",
			SLICE_ARG(name));
	if (!entry)
		return take_unknown(op, name, value);
	if (entry->read_value)
		return op_fail(op, ERR_INVALID, "\"" SLICE_FMT "\" is set twice", SLICE_ARG(name));
	TRY(normalise_value(op, entry->row, value, &text));
	entry->read_value = heap_cstr(text);
	entry->read_line = value->line;
	return NULL;
}

static struct error *take_variable(
	struct op *op, void *context, struct slice name, struct slice text)
{
	const struct config_value value = {.text = text};
	struct entry *entry = find_entry(op, context, name);
	if (!entry)
		return take_unknown(op, name, &value);
	TRY(normalise_value(op, entry->row, &value, &text));
	free(entry->read_value);
	entry->read_value = heap_cstr(text);
	entry->is_from_environment = true;
	return NULL;
}

static struct error *read_file(struct op *op, struct config *config, const char *path)
{
	FILE *file = fopen(path, "re");
	if (!file)
		return op_fail(op, ERR_INVALID, "%s:1: cannot be read: %s", path, strerror(errno));
	struct slice text;
	struct error *err = text_stream_read(op, file, "the file", FILE_MAX, &text);
	fclose(file);
	if (err)
		return op_fail(op, ERR_INVALID, "%s:1: %s", path, err->message);
	const struct config_reader reader = {
		.is_section = is_section, .value = take_value, .context = config};
	return config_file_parse(op, path, text, &reader);
}

static struct error *read_values(struct op *op, struct config *config, const char *path)
{
	for (size_t i = 0; i < config->count; i++) {
		free(config->entries[i].read_value);
		config->entries[i].read_value = NULL;
		config->entries[i].read_line = 0;
	}
	if (path)
		TRY(read_file(op, config, path));
	return environment_read(op, take_variable, config);
}

static struct slice effective(const struct setting *row, const char *value)
{
	return slice_from_cstr(value ? value : row->default_value);
}

static void keep_value(struct entry *entry)
{
	free(entry->before);
	entry->before = entry->value;
	entry->before_line = entry->line;
	entry->is_changed = true;
	entry->value = entry->read_value;
	entry->line = entry->read_line;
	entry->read_value = NULL;
}

static void take_back(struct op *op, struct config *config)
{
	for (size_t i = 0; i < config->count; i++) {
		struct entry *entry = &config->entries[i];
		if (!entry->is_changed)
			continue;
		free(entry->value);
		entry->value = entry->before;
		entry->line = entry->before_line;
		entry->before = NULL;
		entry->is_changed = false;
		/* This cannot fail, because the same value was stored before. */
		struct error *err =
			setting_store(op, entry->row, effective(entry->row, entry->value));
		assert(!err);
	}
}

void config_take_back(struct op *op, struct config *config)
{
	AUTO_LOCK(&lock);
	take_back(op, config);
}

const char config_usual_path[] = "/etc/holdfast/holdfast.conf";

const char *config_find(const char *named)
{
	if (named || access(config_usual_path, F_OK) == 0)
		return named ? named : config_usual_path;
	/* The container image sets this variable, because only its volume is writable. */
	const char *other = getenv("HOLDFAST_DEFAULT_CONFIG");
	return other && access(other, F_OK) == 0 ? other : NULL;
}

struct error *config_load(struct op *op, struct config *config, const char *path)
{
	TRY(read_values(op, config, path));
	config->path = path ? heap_cstr(slice_from_cstr(path)) : NULL;
	for (size_t i = 0; i < config->count; i++) {
		struct entry *entry = &config->entries[i];
		TRY(setting_store(op, entry->row, effective(entry->row, entry->read_value)));
		keep_value(entry);
	}
	return NULL;
}

struct error *config_reload(struct op *op, struct config *config, const char **ret_waiting)
{
	const char *waiting = "";
	AUTO_LOCK(&lock);
	TRY(read_values(op, config, config->path));
	for (size_t i = 0; i < config->count; i++)
		config->entries[i].is_changed = false;
	for (size_t i = 0; i < config->count; i++) {
		struct entry *entry = &config->entries[i];
		struct slice now = effective(entry->row, entry->read_value);
		if (slice_equal(now, effective(entry->row, entry->value)))
			continue;
		if (!entry->row->reloadable) {
			waiting = arena_printf(&op->arena, "%s%s%s", waiting, *waiting ? ", " : "",
				entry->row->name);
			continue;
		}
		struct error *err = setting_store(op, entry->row, now);
		if (err) {
			take_back(op, config);
			return err;
		}
		keep_value(entry);
	}
	*ret_waiting = waiting;
	return NULL;
}

const char *config_value(const struct config *config, const char *setting_name)
{
	const struct entry *entry = hash_map_find(&config->by_name, slice_from_cstr(setting_name));
	assert(entry);
	return entry->value ? entry->value : entry->row->default_value;
}

bool config_is_set(const struct config *config, const char *setting_name)
{
	const struct entry *entry = hash_map_find(&config->by_name, slice_from_cstr(setting_name));
	assert(entry);
	return entry->value != NULL;
}

struct error *config_fault(
	struct op *op, const struct config *config, const char *setting_name, const char *what)
{
	const struct entry *entry = hash_map_find(&config->by_name, slice_from_cstr(setting_name));
	/* Some errors name their setting already. */
	size_t length = strlen(setting_name);
	if (strncmp(what, setting_name, length) == 0 && strncmp(what + length, ": ", 2) == 0)
		what += length + 2;
	if (entry && entry->is_from_environment)
		return op_fail(op, ERR_INVALID, "%s: %s",
			environment_name(&op->arena, setting_name), what);
	return op_fail(op, ERR_INVALID, "%s:%zu: %s: %s", config->path ? config->path : "defaults",
		entry && entry->line ? entry->line : 1, setting_name, what);
}

struct error *config_each_state(struct op *op, struct config *config,
	void (*visit)(void *context, const struct config_state *state), void *context)
{
	AUTO_LOCK(&lock);
	struct error *err = read_values(op, config, config->path);
	for (size_t i = 0; i < config->count; i++) {
		const struct entry *entry = &config->entries[i];
		const char *now = entry->read_value ? entry->read_value : entry->row->default_value;
		struct config_state state = {entry->row, config_value(config, entry->row->name),
			.is_from_environment = entry->is_from_environment};
		state.pending = err || strcmp(now, state.value) == 0 ? NULL : now;

		/* Prefer the line from this read. A reload does not update `line` if a setting has
		 * only moved in the file, or only repeats its default. */
		const size_t line = err || state.pending ? entry->line : entry->read_line;
		if (entry->is_from_environment)
			state.place = environment_name(&op->arena, entry->row->name);
		else if (line)
			state.place = arena_printf(&op->arena, "%s:%zu", config->path, line);
		visit(context, &state);
	}
	return err;
}
