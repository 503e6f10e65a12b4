/* Applies one edit to the stored scripts, and retries after a concurrent change. */

#include "mail/store/account/setting_note.h"
#include "users/scripts/script_edits.h"

#include "users/scripts/out_of_office.h"
#include "users/scripts/settings.h"
#include "mail/store/documents/documents.h"
#include "format/sieve/sieve.h"
#include "storage/schema/feature_level.h"
#include "users/scripts/quota.h"
#include "users/scripts/script_targets.h"

#define ATTEMPTS_MAX 10

static struct error *refuse(struct script_edit *edit, enum script_fault fault, struct error *err)
{
	edit->fault = fault;
	return err;
}

static struct error *find(struct op *op, const struct script_set *set, struct script_edit *edit,
	struct user_script **ret_script)
{
	*ret_script = uuid_is_nil(edit->id) ? script_set_find(set, edit->name)
					    : script_set_find_id(set, edit->id);
	if (*ret_script)
		return NULL;
	edit->fault = SCRIPT_NONEXISTENT;
	return op_fail(
		op, ERR_NOT_FOUND, "there is no script \"" SLICE_FMT "\"", SLICE_ARG(edit->name));
}

static struct error *check_size(struct op *op, struct script_edit *edit, uint64_t size)
{
	if (size <= sieve_config.max_script_bytes)
		return NULL;
	return refuse(edit, SCRIPT_TOO_LARGE,
		op_fail(op, ERR_LIMIT, "a script can be at most %llu octets long",
			(unsigned long long)sieve_config.max_script_bytes));
}

static struct error *check_room(
	struct op *op, const struct script_set *set, struct script_edit *edit, uint64_t size)
{
	const struct user_script *replaced = script_set_find(set, edit->name);
	TRY(check_size(op, edit, size));
	if (!replaced && set->count >= sieve_config.max_scripts)
		return refuse(edit, SCRIPT_TOO_MANY,
			op_fail(op, ERR_LIMIT, "a user can have at most %llu scripts",
				(unsigned long long)sieve_config.max_scripts));

	/* A user whose quota was lowered must still be able to remove a rule. */
	if (replaced && size <= replaced->source.len)
		return NULL;
	for (const struct user_script *one = set->scripts; one < set->scripts + set->count; one++)
		size += one == replaced ? 0 : one->source.len;
	if (size > edit->quota_bytes)
		return refuse(edit, SCRIPT_OVER_QUOTA,
			op_fail(op, ERR_LIMIT,
				"a user's scripts can have at most %llu octets in all",
				(unsigned long long)edit->quota_bytes));
	return NULL;
}

static void activate(struct script_set *set, const struct user_script *script)
{
	for (size_t i = 0; i < set->count; i++)
		set->scripts[i].is_active = script && &set->scripts[i] == script;
}

static struct error *put(struct op *op, struct script_set *set, struct script_edit *edit)
{
	TRY(check_room(op, set, edit, edit->source.len));
	struct user_script *script = script_set_find(set, edit->name);
	if (!script) {
		script = &set->scripts[set->count++];
		*script = (struct user_script){
			.id = uuid_is_nil(edit->id) ? uuid_v7() : edit->id, .name = edit->name};
	}
	script->source = edit->source;
	if (edit->activates)
		activate(set, script);
	return NULL;
}

static struct error *remove_script(struct op *op, struct script_set *set, struct script_edit *edit)
{
	struct user_script *script;
	TRY(find(op, set, edit, &script));
	if (script->is_active)
		return refuse(edit, SCRIPT_IS_ACTIVE,
			op_fail(op, ERR_EXISTS,
				"the active script cannot be deleted; deactivate it first"));
	set->count--;
	memmove(script, script + 1, (size_t)(set->scripts + set->count - script) * sizeof(*script));
	return NULL;
}

static struct error *check_unused(
	struct op *op, const struct script_set *set, struct script_edit *edit, struct slice name)
{
	const struct user_script *other = script_set_find(set, name);
	if (!other)
		return NULL;
	edit->existing = other->id;
	return refuse(edit, SCRIPT_ALREADY_EXISTS,
		op_fail(op, ERR_EXISTS, "the script \"" SLICE_FMT "\" already exists",
			SLICE_ARG(name)));
}

static struct error *rename_script(struct op *op, struct script_set *set, struct script_edit *edit)
{
	struct user_script *script;
	TRY(find(op, set, edit, &script));
	TRY(check_unused(op, set, edit, edit->new_name));
	script->name = edit->new_name;
	return NULL;
}

static struct error *update(struct op *op, struct script_set *set, struct script_edit *edit)
{
	struct user_script *script;
	TRY(find(op, set, edit, &script));
	if (edit->new_name.ptr && !slice_equal(edit->new_name, script->name))
		TRY(rename_script(op, set, edit));
	edit->name = script->name;
	return edit->source.ptr ? put(op, set, edit) : NULL;
}

static struct error *apply(struct op *op, struct script_set *set, struct script_edit *edit)
{
	struct user_script *script = NULL;
	switch (edit->kind) {
	case SCRIPT_PUT:
		return put(op, set, edit);
	case SCRIPT_CREATE:
		TRY(check_unused(op, set, edit, edit->name));
		return put(op, set, edit);
	case SCRIPT_UPDATE:
		return update(op, set, edit);
	case SCRIPT_FITS:
		return check_room(op, set, edit, edit->size);
	case SCRIPT_ACTIVATE:
		if (edit->name.len || !uuid_is_nil(edit->id))
			TRY(find(op, set, edit, &script));
		activate(set, script);
		break;
	case SCRIPT_DELETE:
		return remove_script(op, set, edit);
	case SCRIPT_RENAME:
		return rename_script(op, set, edit);
	case SCRIPT_EDIT_OUT_OF_OFFICE:
		TRY(edit->edit_out_of_office(&set->out_of_office, edit->context));
		return out_of_office_check(op, &set->out_of_office);
	case SCRIPT_SET_OUT_OF_OFFICE:
		set->out_of_office = edit->out_of_office;
		break;
	}
	return NULL;
}

struct error *script_check(struct op *op, struct slice source)
{
	struct sieve_problem problem;
	struct sieve_program *program = sieve_compile(op, source, &problem);
	if (!program)
		return op_fail(op, ERR_INVALID, "line %u: %s (column %u)", problem.line,
			problem.text, problem.column);
	sieve_program_unref(program);
	return NULL;
}

static struct error *check_edit(struct op *op, struct script_edit *edit)
{
	if (edit->kind == SCRIPT_SET_OUT_OF_OFFICE)
		return out_of_office_check(op, &edit->out_of_office);
	if (edit->kind == SCRIPT_EDIT_OUT_OF_OFFICE)
		return NULL;
	bool is_update = edit->kind == SCRIPT_UPDATE, is_creation = edit->kind == SCRIPT_CREATE;
	if (is_creation ||
		(uuid_is_nil(edit->id) && (edit->kind != SCRIPT_ACTIVATE || edit->name.len)))
		TRY(script_name_normalise(op, edit->name, &edit->name));
	if (edit->kind == SCRIPT_RENAME || (is_update && edit->new_name.ptr))
		TRY(script_name_normalise(op, edit->new_name, &edit->new_name));
	if (edit->kind != SCRIPT_PUT && !is_creation && !(is_update && edit->source.ptr))
		return NULL;
	TRY(check_size(op, edit, edit->source.len));
	struct error *err = script_check(op, edit->source);
	return err ? refuse(edit, SCRIPT_BAD_SOURCE, err) : NULL;
}

struct error *scripts_read(struct op *op, struct mail_store *store, struct account_id account,
	struct script_set *ret_set)
{
	struct slice stored = SLICE_NONE;
	struct blob_id version;
	TRY(document_find(op, store, account, SCRIPT_SET_DOCUMENT, DOCUMENT_CURRENT, &version));
	if (!ID_IS_NIL(version))
		TRY(document_read(op, store, version, &stored));
	TRY(script_set_decode(op, stored, ret_set));
	ret_set->version = version;
	return NULL;
}

static struct journal_objects objects_of(struct arena *arena, const struct script_set *set)
{
	struct journal_object *objects = ARENA_ARRAY(arena, struct journal_object, set->count + 1);
	for (size_t i = 0; i < set->count; i++) {
		struct buf fingerprint = buf_in(arena);
		buf_u8(&fingerprint, set->scripts[i].is_active);
		buf_slice(&fingerprint, set->scripts[i].name);
		buf_append(&fingerprint, set->scripts[i].source);
		objects[i] =
			(struct journal_object){set->scripts[i].id, buf_as_slice(&fingerprint)};
	}
	return (struct journal_objects){objects, set->count};
}

/* Returns the verb that describes the change, or NULL if nothing has changed. `before` is NULL for
 * a new script. */
static const char *verb_for(const struct user_script *before, const struct user_script *after)
{
	if (!before || !slice_equal(before->source, after->source))
		return after->is_active ? "saved and activated" : "saved";
	if (before->is_active != after->is_active)
		return after->is_active ? "activated" : "turned off";
	return slice_equal(before->name, after->name) ? NULL : "gave a new name to";
}

static void note_script(struct op *op, struct mail_store *store, struct account_id account,
	const struct user_script *script, const char *verb)
{
	if (verb)
		account_note_setting(op, store, account, "%s the Sieve script " SLICE_FMT, verb,
			SLICE_ARG(script->name));
}

static void note_edit(struct op *op, struct mail_store *store, struct account_id account,
	const struct script_edit *edit, const struct script_set *before,
	const struct script_set *after)
{
	if (edit->kind == SCRIPT_SET_OUT_OF_OFFICE || edit->kind == SCRIPT_EDIT_OUT_OF_OFFICE)
		account_note_setting(op, store, account, "%s the vacation reply",
			after->out_of_office.is_enabled ? "set" : "turned off");
	for (size_t i = 0; i < before->count; i++)
		if (!script_set_find_id(after, before->scripts[i].id))
			note_script(op, store, account, &before->scripts[i], "deleted");
	for (size_t i = 0; i < after->count; i++)
		note_script(op, store, account, &after->scripts[i],
			verb_for(script_set_find_id(before, after->scripts[i].id),
				&after->scripts[i]));
}

struct error *scripts_edit(struct op *op, struct mail_store *store, struct account_id account,
	struct script_edit *edit)
{
	edit->fault = SCRIPT_FAULT_OTHER;
	TRY(check_edit(op, edit));
	if (edit->kind == SCRIPT_PUT || edit->kind == SCRIPT_CREATE ||
		edit->kind == SCRIPT_UPDATE || edit->kind == SCRIPT_FITS)
		TRY(sieve_quota_in_force(op, store, account, &edit->quota_bytes));

	for (unsigned attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
		struct script_set set;
		TRY(scripts_read(op, store, account, &set));
		struct document_guard guard = {.name = SCRIPT_SET_DOCUMENT, .version = set.version};
		const struct journal_objects before = objects_of(&op->arena, &set);
		const struct user_script *active = script_set_active(&set);
		edit->was_active = active ? active->id : (struct uuid){0};
		struct script_set unedited = set;
		unedited.scripts = ARENA_ARRAY(&op->arena, struct user_script, set.count + 1);
		for (size_t i = 0; i < set.count; i++)
			unedited.scripts[i] = set.scripts[i];
		TRY(apply(op, &set, edit));
		if (edit->kind == SCRIPT_FITS)
			return NULL;
		if (features_allow(FEATURE_LEVEL_9))
			set.targets = script_targets_renew(op, &unedited, &set);
		journal_record(&op->arena, &set.journal, set.version, before,
			objects_of(&op->arena, &set));
		struct error *err = document_replace(
			op, store, account, &guard, script_set_encode(&op->arena, &set));
		if (!err)
			note_edit(op, store, account, edit, &unedited, &set);
		if (!err || !guard.is_stale)
			return err;
	}
	return op_fail(op, ERR_UNAVAILABLE, "other clients keep changing the scripts");
}

struct error *scripts_remove_all(struct op *op, struct mail_store *store, struct account_id account)
{
	struct document_guard guard = {.name = SCRIPT_SET_DOCUMENT};
	TRY(document_find(op, store, account, guard.name, DOCUMENT_CURRENT, &guard.version));
	return document_replace(op, store, account, &guard, SLICE_NONE);
}
