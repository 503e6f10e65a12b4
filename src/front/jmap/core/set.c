/* Runs the creations, updates and destructions of Foo/set, and builds its response. */

#include "front/jmap/core/set.h"

#include "base/log.h"

struct setting_run {
	struct jmap_call *call;
	const struct jmap_setter *setter;
	void *context;
	json_t *created, *updated, *destroyed, *not_created, *not_updated, *not_destroyed;
	bool has_changed;
	json_t *outage; /* the SetError of all remaining objects, once the store has failed */
};

/* Returns NULL if the failure is known to have changed nothing, and otherwise an ERR_UNCERTAIN. */
static struct error *uncertain_outcome(const struct setting_run *run, struct error *err)
{
	struct op *op = run->call->op;
	if (error_nothing_written(err) || err->kind == ERR_CORRUPT)
		return NULL;
	return err->kind == ERR_UNCERTAIN
		       ? err
		       : op_fail(op, ERR_UNCERTAIN, "%s", error_chain(&op->arena, err));
}

/* Records an object's failure. Returns an error if the whole method must fail: after an uncertain
 * write, or if the store fails before anything has changed. */
static struct error *note_failure(
	struct setting_run *run, json_t *failures, const char *id, struct error *err)
{
	if (err == run->call->failure &&
		slice_equal(json_slice(json_object_get(run->call->failure_json, "type")),
			SLICE("stateMismatch")))
		return err;
	bool is_outage = !jmap_is_refusal(err) && err->kind != ERR_CORRUPT;
	TRY(uncertain_outcome(run, err));
	if (is_outage && !run->has_changed)
		return err;
	json_t *error = jmap_set_error(run->call, err);
	jmap_put(failures, id, error);
	run->outage = is_outage ? error : NULL;
	return NULL;
}

static void note_change(struct setting_run *run)
{
	run->has_changed = true;
	run->call->if_in_state = NULL;
}

static bool skips(const struct setting_run *run, json_t *failures, const char *id)
{
	if (run->outage)
		jmap_put(failures, id, json_incref(run->outage));
	return run->outage != NULL;
}

static void end_object(const struct setting_run *run, struct arena_mark mark)
{
	if (!run->setter->is_arena_scratch)
		return;
	run->call->failure = NULL;
	arena_release(&run->call->op->arena, mark);
}

static struct error *forbid(struct jmap_call *call, const char *action)
{
	return jmap_fail(call, "forbidden", "Objects of this type cannot be %s", action);
}

static struct error *create_one(struct setting_run *run, const char *creation_id, json_t *object)
{
	struct jmap_call *call = run->call;
	json_auto_t *report = json_object();
	if (skips(run, run->not_created, creation_id))
		return NULL;
	struct error *err = run->setter->create
				    ? run->setter->create(call, run->context, object, report)
				    : forbid(call, "created");
	if (err)
		return note_failure(run, run->not_created, creation_id, err);
	const char *id = json_string_value(json_object_get(report, "id"));
	if (id)
		jmap_remember_id(call, creation_id, id);
	jmap_put(run->created, creation_id, json_incref(report));
	note_change(run);
	return NULL;
}

static struct error *create_in_order(struct setting_run *run, json_t *waiting, const char *id);

static struct error *create_if_named(struct setting_run *run, json_t *waiting, const char *text)
{
	return text && text[0] == '#' ? create_in_order(run, waiting, text + 1) : NULL;
}

/* Creates an object after the new objects that it refers to. References are only in its top-level
 * properties whose names end in "Id". */
static struct error *create_in_order(struct setting_run *run, json_t *waiting, const char *id)
{
	json_auto_t *object = json_incref(json_object_get(waiting, id));
	const char *name;
	json_t *value;
	if (!object)
		return NULL;
	json_object_del(waiting, id);
	json_object_foreach (object, name, value)
		if (slice_ends_with(slice_from_cstr(name), SLICE("Id")))
			TRY(create_if_named(run, waiting, json_string_value(value)));
	struct arena_mark mark = arena_mark(&run->call->op->arena);
	TRY(create_one(run, id, object));
	end_object(run, mark);
	return NULL;
}

static struct error *create_all(struct setting_run *run, json_t *objects)
{
	json_auto_t *waiting = json_copy(objects);
	const char *id;
	json_t *object;
	json_object_foreach (objects, id, object)
		TRY(create_in_order(run, waiting, id));
	return NULL;
}

static struct error *update_one(struct setting_run *run, const char *id, json_t *patch)
{
	json_auto_t *report = json_object();
	if (skips(run, run->not_updated, id))
		return NULL;
	struct error *err = run->setter->update ? run->setter->update(run->call, run->context, id,
							  patch, report)
						: forbid(run->call, "updated");
	if (err)
		return note_failure(run, run->not_updated, id, err);
	jmap_put(run->updated, id, json_object_size(report) ? json_incref(report) : json_null());
	note_change(run);
	return NULL;
}

/* Tries to change all objects in one call of `all`. If *ret_is_done is false, the objects must be
 * tried one by one. */
static struct error *try_all(struct setting_run *run,
	struct error *(*all)(struct jmap_call *, void *, json_t *), json_t *objects, size_t count,
	bool *ret_is_done)
{
	*ret_is_done = false;
	if (!all || count < 2 || run->outage)
		return NULL;
	struct error *err = all(run->call, run->context, objects);
	*ret_is_done = !err;
	if (!err)
		note_change(run);
	return err ? uncertain_outcome(run, err) : NULL;
}

static struct error *update_all(struct setting_run *run, json_t *given)
{
	json_auto_t *patches = json_object();
	const char *id;
	json_t *patch;
	bool is_done;
	json_object_foreach (given, id, patch)
		jmap_put(patches, jmap_resolve_id(run->call, id), json_incref(patch));
	TRY(try_all(run, run->setter->update_all, patches, json_object_size(patches), &is_done));
	json_object_foreach (patches, id, patch) {
		struct arena_mark mark = arena_mark(&run->call->op->arena);
		if (is_done)
			jmap_put(run->updated, id, json_null());
		else
			TRY(update_one(run, id, patch));
		end_object(run, mark);
	}
	return NULL;
}

static struct error *destroy_one(struct setting_run *run, const char *id)
{
	if (skips(run, run->not_destroyed, id))
		return NULL;
	struct error *err = run->setter->destroy ? run->setter->destroy(run->call, run->context, id)
						 : forbid(run->call, "destroyed");
	if (err)
		return note_failure(run, run->not_destroyed, id, err);
	jmap_add(run->destroyed, json_string(id));
	note_change(run);
	return NULL;
}

static struct error *destroy_all(struct setting_run *run, const json_t *given)
{
	json_auto_t *ids = json_array();
	json_auto_t *seen = json_object();
	bool is_done;
	for (size_t i = 0; i < json_array_size(given); i++) {
		const char *id =
			jmap_resolve_id(run->call, json_string_value(json_array_get(given, i)));
		if (!json_object_get(seen, id))
			jmap_add(ids, json_string(id));
		jmap_put(seen, id, json_true());
	}
	struct error *err = run->setter->order_destroys && json_array_size(ids) > 1
				    ? run->setter->order_destroys(run->call, run->context, ids)
				    : NULL;
	for (size_t i = 0; err && i < json_array_size(ids); i++)
		TRY(note_failure(
			run, run->not_destroyed, json_string_value(json_array_get(ids, i)), err));
	if (err)
		return NULL;
	TRY(try_all(run, run->setter->destroy_all, ids, json_array_size(ids), &is_done));
	if (is_done)
		json_array_extend(run->destroyed, ids);
	for (size_t i = 0; !is_done && i < json_array_size(ids); i++) {
		struct arena_mark mark = arena_mark(&run->call->op->arena);
		TRY(destroy_one(run, json_string_value(json_array_get(ids, i))));
		end_object(run, mark);
	}
	return NULL;
}

static struct error *read_objects(struct jmap_call *call, const char *name, json_t **ret_objects)
{
	const char *id;
	json_t *object;
	*ret_objects = NULL;
	TRY(jmap_argument_object(call, name, ret_objects));
	json_object_foreach (*ret_objects, id, object)
		if (!json_is_object(object))
			return jmap_fail(call, "invalidArguments", "%s must hold objects", name);
	return NULL;
}

static struct error *begin(struct setting_run *run, size_t count)
{
	struct jmap_call *call = run->call;
	const char *expected = NULL, *state;
	json_t **maps[] = {&run->created, &run->updated, &run->not_created, &run->not_updated,
		&run->not_destroyed};
	for (size_t i = 0; i < ARRAY_SIZE(maps); i++)
		*maps[i] = jmap_keep(call, json_object());
	run->destroyed = jmap_keep(call, json_array());
	if (count > jmap_limits.objects_in_set)
		return jmap_fail(call, "requestTooLarge", "A call can change at most %llu objects",
			(unsigned long long)jmap_limits.objects_in_set);
	if (!run->setter->state)
		return NULL;
	TRY(jmap_argument_string(call, "ifInState", &expected));
	TRY(run->setter->state(call, run->context, &state));
	if (expected && strcmp(expected, state) != 0)
		return jmap_fail(call, "stateMismatch", "The state has changed");
	call->if_in_state = expected;
	jmap_put(call->result, "oldState", json_string(state));
	return NULL;
}

/* The changes are durable, so the response must report them even if the new state cannot be read.
 * With the old state, a client that asks for changes misses nothing. */
static void put_new_state(struct setting_run *run)
{
	struct jmap_call *call = run->call;
	const char *state = json_string_value(json_object_get(call->result, "oldState"));
	if (!run->setter->state)
		return;
	const char *now = state;
	struct error *err = run->has_changed ? run->setter->state(call, run->context, &now) : NULL;
	if (err)
		log_warn(call->op, "jmap-call-failed", FIELD_SLICE("user", call->user->address),
			FIELD_ERROR(call->op, err));
	jmap_put(call->result, "newState", json_string(err ? state : now));
	if (!err && strcmp(state, now) != 0 &&
		!(run->setter->has_only_own_changes &&
			run->setter->has_only_own_changes(call, state, now)))
		jmap_put(call->result, "oldState", json_null());
}

static void put_unless_empty(struct jmap_call *call, const char *name, json_t *value)
{
	bool is_empty = !json_object_size(value) && !json_array_size(value);
	jmap_put(call->result, name, is_empty ? json_null() : json_incref(value));
}

struct error *jmap_set(struct jmap_call *call, const struct jmap_setter *setter, void *context)
{
	struct setting_run run = {.call = call, .setter = setter, .context = context};
	json_t *create, *update, *destroy = NULL;
	TRY(read_objects(call, "create", &create));
	TRY(read_objects(call, "update", &update));
	TRY(jmap_argument_strings(call, "destroy", &destroy));
	TRY(begin(&run,
		json_object_size(create) + json_object_size(update) + json_array_size(destroy)));
	TRY(create_all(&run, create));
	TRY(update_all(&run, update));
	TRY(destroy_all(&run, destroy));
	put_new_state(&run);
	put_unless_empty(call, "created", run.created);
	put_unless_empty(call, "updated", run.updated);
	put_unless_empty(call, "destroyed", run.destroyed);
	put_unless_empty(call, "notCreated", run.not_created);
	put_unless_empty(call, "notUpdated", run.not_updated);
	put_unless_empty(call, "notDestroyed", run.not_destroyed);
	return NULL;
}

struct error *jmap_set_creations(
	struct jmap_call *call, const char *name, const struct jmap_setter *setter, void *context)
{
	struct setting_run run = {.call = call, .setter = setter, .context = context};
	json_t *create;
	TRY(read_objects(call, name, &create));
	if (!create)
		return jmap_fail(call, "invalidArguments", "%s is required", name);
	TRY(begin(&run, json_object_size(create)));
	TRY(create_all(&run, create));
	put_new_state(&run);
	put_unless_empty(call, "created", run.created);
	put_unless_empty(call, "notCreated", run.not_created);
	return NULL;
}
