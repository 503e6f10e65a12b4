/* Compiles scripts and caches them. A version of a user's scripts never changes, so nothing has to
 * be invalidated. */

#include <stdlib.h>

#include "base/hash_map.h"
#include "base/metric.h"
#include "base/random.h"
#include "base/sync.h"
#include "users/scripts/internal.h"
#include "users/scripts/out_of_office.h"

#define CACHE_BYTES MIB(64)
#define ENTRY_OVERHEAD KIB(8)

METRIC_COUNTER(loads, "sieve_cache_misses_total", "Times a user's scripts were read and compiled");

struct filters {
	struct mail_store *store;
	atomic_bool has_site_scripts;
	struct mutex lock; /* guards the members below */
	struct compiled *site;
	struct hash_map users; /* version -> struct compiled */
	size_t bytes;
};

struct compiled *compiled_new(void)
{
	struct compiled *compiled = HEAP_NEW(struct compiled);
	op_init(&compiled->op, "sieve cache");
	compiled->references = 1;
	compiled->bytes = ENTRY_OVERHEAD;
	return compiled;
}

void compiled_unref(struct compiled *compiled)
{
	if (!compiled || --compiled->references)
		return;
	const struct compiled_list *lists[] = {
		&compiled->includes, &compiled->before, &compiled->after, &compiled->out_of_office};
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		for (size_t k = 0; k < lists[i]->count; k++)
			sieve_program_unref(lists[i]->items[k].program);
	op_done(&compiled->op);
	free(compiled);
}

const struct compiled_script *compiled_add(struct compiled *compiled, struct compiled_list *list,
	struct slice name, struct slice source)
{
	AUTO_OP(scratch, "sieve compile");
	struct arena *arena = &compiled->op.arena;
	struct compiled_script *script = &list->items[list->count++];
	*script = (struct compiled_script){.name = arena_dup(arena, name)};
	script->program = sieve_compile(&scratch, source, &script->problem);
	script->problem.text =
		script->program ? NULL : arena_cstr(arena, slice_from_cstr(script->problem.text));
	compiled->bytes += name.len + (script->program ? sieve_program_bytes(script->program) : 0);
	return script;
}

static struct compiled *compile_set(struct op *op, const struct script_set *set)
{
	struct compiled *compiled = compiled_new();
	struct arena *arena = &compiled->op.arena;
	const struct out_of_office *away = &set->out_of_office;
	compiled->includes.items = ARENA_ARRAY(arena, struct compiled_script, set->count + 1);
	for (const struct user_script *one = set->scripts; one < set->scripts + set->count; one++) {
		const struct compiled_script *script =
			compiled_add(compiled, &compiled->includes, one->name, one->source);
		if (one->is_active)
			compiled->active = script;
	}
	for (size_t i = 0; i < set->targets.count; i++)
		*ARENA_PUSH(arena, compiled->targets.items, compiled->targets.count) =
			(struct script_target){arena_dup(arena, set->targets.items[i].text),
				set->targets.items[i].named_us};
	if (!away->is_enabled)
		return compiled;
	compiled->dates = (struct out_of_office){
		.is_enabled = true, .from_us = away->from_us, .to_us = away->to_us};
	compiled->out_of_office.items = ARENA_NEW(arena, struct compiled_script);
	compiled_add(compiled, &compiled->out_of_office, SLICE("out of office"),
		out_of_office_script(&op->arena, away));
	return compiled;
}

static void evict_any(struct filters *filters)
{
	struct hash_cursor cursor = {.bucket = random_below(filters->users.bucket_count)};
	struct slice key;
	if (!hash_map_next(&filters->users, &cursor, &key, NULL))
		return;
	struct compiled *evicted = hash_map_remove(&filters->users, key);
	filters->bytes -= evicted->bytes;
	compiled_unref(evicted);
}

static struct compiled *find_cached(struct filters *filters, struct blob_id version)
{
	AUTO_LOCK(&filters->lock);
	struct compiled *found = hash_map_find(&filters->users, ID_SLICE(version));
	if (found)
		found->references++;
	return found;
}

struct error *filters_user_scripts(struct op *op, struct filters *filters, struct blob_id version,
	struct compiled **ret_scripts)
{
	struct slice stored;
	struct script_set set;
	*ret_scripts = find_cached(filters, version);
	if (*ret_scripts)
		return NULL;
	TRY(document_read(op, filters->store, version, &stored));
	TRY(script_set_decode(op, stored, &set));
	struct compiled *compiled = *ret_scripts = compile_set(op, &set);
	metric_add(&loads, 1);
	AUTO_LOCK(&filters->lock);
	if (hash_map_find(&filters->users, ID_SLICE(version)))
		return NULL;
	while (filters->users.count && filters->bytes + compiled->bytes > CACHE_BYTES)
		evict_any(filters);
	compiled->references++;
	filters->bytes += compiled->bytes;
	hash_map_put(&filters->users, ID_SLICE(version), compiled);
	return NULL;
}

struct compiled *filters_site_scripts(struct filters *filters)
{
	AUTO_LOCK(&filters->lock);
	filters->site->references++;
	return filters->site;
}

struct mail_store *filters_store(struct filters *filters)
{
	return filters->store;
}

bool filters_apply(struct filters *filters, struct blob_id version)
{
	return filters->has_site_scripts || !ID_IS_NIL(version);
}

struct error *filters_check(struct op *op, const char **ret_setting)
{
	struct compiled *site;
	TRY(site_scripts_read(op, ret_setting, &site));
	compiled_unref(site);
	return NULL;
}

struct error *filters_reload(struct op *op, struct filters *filters)
{
	struct compiled *site;
	const char *setting;
	struct error *err = site_scripts_read(op, &setting, &site);
	if (err)
		return op_wrap(op, err, "%s", setting);
	AUTO_LOCK(&filters->lock);
	compiled_unref(filters->site);
	filters->site = site;
	filters->has_site_scripts = site->before.count || site->after.count;
	return NULL;
}

struct error *filters_open(struct op *op, struct mail_store *store, struct filters **ret_filters)
{
	struct filters *filters = HEAP_NEW(struct filters);
	filters->store = store;
	mutex_init(&filters->lock);
	struct error *err = filters_reload(op, filters);
	if (err)
		filters_close(filters);
	else
		*ret_filters = filters;
	return err;
}

void filters_close(struct filters *filters)
{
	struct hash_cursor cursor = {0};
	void *compiled;
	if (!filters)
		return;
	while (hash_map_next(&filters->users, &cursor, NULL, &compiled))
		compiled_unref(compiled);
	hash_map_done(&filters->users);
	compiled_unref(filters->site);
	mutex_done(&filters->lock);
	free(filters);
}
