/* SieveScript (RFC 9661): the scripts of ManageSieve. */

#include "format/sieve/sieve.h"

#include "base/digest.h"
#include "users/scripts/script_edits.h"
#include "users/scripts/settings.h"
#include "front/jmap/blob/blob.h"
#include "front/jmap/core/set.h"
#include "front/jmap/settings/capabilities.h"
#include "front/jmap/settings/small_type.h"

#define SCRIPT_ID 'S'
#define WRITABLE "name blobId"

/* A blob never changes, so its id is the digest of the source. */
static const char *blob_id_of(struct arena *arena, struct slice source)
{
	uint8_t digest[SHA256_SIZE];
	char hex[SHA256_HEX_SIZE + 1];
	sha256_of(source, digest);
	sha256_hex(digest, hex);
	return arena_printf(arena, "%c%s", JMAP_SCRIPT_BLOB, hex);
}

struct error *jmap_script_source(struct jmap_call *call, struct account_id account,
	struct slice name, struct slice *ret_source)
{
	struct script_set set = {0};
	if (principal_owns(call->user->who, account))
		TRY(scripts_read(call->op, call->service->store, account, &set));
	for (size_t i = 0; i < set.count; i++) {
		*ret_source = set.scripts[i].source;
		if (slice_equal(
			    name, slice_from_cstr(blob_id_of(&call->op->arena, *ret_source) + 1)))
			return NULL;
	}
	return op_fail(call->op, ERR_NOT_FOUND, "No such blob");
}

static json_t *object_of(struct arena *arena, const struct user_script *script)
{
	return json_pack("{so so ss sb}", "id", jmap_id_json(SCRIPT_ID, script->id), "name",
		jmap_text(script->name), "blobId", blob_id_of(arena, script->source), "isActive",
		script->is_active);
}

static struct error *list(struct jmap_call *call, struct jmap_listing *listing)
{
	struct script_set set;
	TRY(scripts_read(call->op, call->service->store, call->account, &set));
	for (size_t i = 0; i < set.count; i++)
		jmap_add(listing->objects, object_of(&call->op->arena, &set.scripts[i]));
	listing->version = set.version;
	listing->journal = set.journal;
	return NULL;
}

static const struct jmap_condition conditions[] = {
	{"name", "name", JMAP_CONTAINS_TEXT},
	{"isActive", "isActive", JMAP_IS_BOOL},
	{0},
};

static const struct jmap_small_type type = {
	.id_kind = SCRIPT_ID,
	.properties = "id name blobId isActive",
	.sort_properties = "name isActive",
	.conditions = conditions,
	.list = list,
};

/* ---- Set ---- */

static struct error *run_edit(struct jmap_call *call, struct script_edit *edit)
{
	static const char *const types[] = {[SCRIPT_NONEXISTENT] = "notFound",
		[SCRIPT_ALREADY_EXISTS] = "alreadyExists",
		[SCRIPT_IS_ACTIVE] = "sieveIsActive",
		[SCRIPT_TOO_MANY] = "overQuota",
		[SCRIPT_TOO_LARGE] = "tooLarge",
		[SCRIPT_OVER_QUOTA] = "overQuota",
		[SCRIPT_BAD_SOURCE] = "invalidSieve"};
	struct error *err = scripts_edit(call->op, call->service->store, call->account, edit);
	if (!err || !types[edit->fault])
		return err;
	err = jmap_fail(call, types[edit->fault], "%s", err->message);
	if (edit->fault == SCRIPT_ALREADY_EXISTS)
		jmap_put(call->failure_json, "existingId", jmap_id_json(SCRIPT_ID, edit->existing));
	return err;
}

static struct error *read_blob(
	struct jmap_call *call, const char *blob_id, struct slice *ret_source)
{
	struct error *err = jmap_blob_get(call, call->account, blob_id, ret_source);
	if (!err && !ret_source->ptr)
		*ret_source = SLICE("");
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	err = jmap_fail(call, "blobNotFound", "There is no such blob");
	jmap_put(call->failure_json, "notFound", json_pack("[s]", blob_id));
	return err;
}

/* Reads the script's source from the blob that the client names. The source is copied, so the
 * script gets a blob id of its own, which goes into `report`. */
static struct error *read_source(
	struct jmap_call *call, const json_t *object, json_t *report, struct slice *ret_source)
{
	const char *blob_id = json_string_value(json_object_get(object, "blobId"));
	if (!blob_id)
		return jmap_fail_property(call, "blobId", "blobId must be a string");
	TRY(read_blob(call, blob_id, ret_source));
	jmap_put(report, "blobId", json_string(blob_id_of(&call->op->arena, *ret_source)));
	return NULL;
}

static struct error *read_name(struct jmap_call *call, const json_t *object, struct uuid id,
	json_t *report, struct slice *ret_name)
{
	struct slice given;
	TRY(jmap_property_text(call, object, "name", &given));
	*ret_name = given.ptr ? given
			      : slice_printf(&call->op->arena, "script-%s",
					uuid_text(&call->op->arena, id));
	const struct error *err = script_name_normalise(call->op, *ret_name, ret_name);
	if (err)
		return jmap_fail_property(call, "name", "%s", err->message);
	if (!given.ptr || !slice_equal(given, *ret_name))
		jmap_put(report, "name", jmap_text(*ret_name));
	return NULL;
}

static struct error *create(struct jmap_call *call, void *context, json_t *object, json_t *report)
{
	struct script_edit edit = {.kind = SCRIPT_CREATE, .id = uuid_v7()};
	json_auto_t *defaults = json_is_false(json_object_get(object, "isActive"))
					? json_pack("{sb}", "isActive", false)
					: NULL;
	TRY(jmap_check_writable(call, defaults, object, WRITABLE));
	TRY(read_name(call, object, edit.id, report, &edit.name));
	TRY(read_source(call, object, report, &edit.source));
	jmap_put(report, "id", jmap_id_json(SCRIPT_ID, edit.id));
	jmap_put(report, "isActive", json_false());
	return run_edit(call, &edit);
}

static struct error *update(
	struct jmap_call *call, void *context, const char *id, json_t *patch, json_t *report)
{
	struct script_edit edit = {.kind = SCRIPT_UPDATE};
	struct script_set set;
	TRY(jmap_small_id(call, id, SCRIPT_ID, &edit.id));
	TRY(scripts_read(call->op, call->service->store, call->account, &set));
	const struct user_script *script = script_set_find_id(&set, edit.id);
	if (!script)
		return jmap_fail(call, "notFound", "There is no such script");
	json_t *before = jmap_keep(call, object_of(&call->op->arena, script)), *after;
	TRY(jmap_patch(call, before, patch, &after));
	TRY(jmap_check_writable(call, before, after, WRITABLE));
	if (json_object_get(patch, "name"))
		TRY(read_name(call, after, edit.id, report, &edit.new_name));
	if (json_object_get(patch, "blobId"))
		TRY(read_source(call, after, report, &edit.source));
	return run_edit(call, &edit);
}

static struct error *destroy(struct jmap_call *call, void *context, const char *id)
{
	struct script_edit edit = {.kind = SCRIPT_DELETE};
	TRY(jmap_small_id(call, id, SCRIPT_ID, &edit.id));
	return run_edit(call, &edit);
}

static struct error *state(struct jmap_call *call, void *context, const char **ret_state)
{
	return jmap_document_state(call, SCRIPT_SET_DOCUMENT, ret_state);
}

static void report_activity(struct jmap_call *call, struct uuid script, bool is_active)
{
	const struct jmap_id id = jmap_id_of(SCRIPT_ID, script);
	json_t *created = jmap_member(call->result, "created"), *report;
	const char *creation_id;
	json_object_foreach (created, creation_id, report)
		if (slice_equal(
			    json_slice(json_object_get(report, "id")), slice_from_cstr(id.text))) {
			jmap_put(report, "isActive", json_boolean(is_active));
			return;
		}
	if (!jmap_member(call->result, "updated"))
		jmap_put(call->result, "updated", json_object());
	json_t *updated = jmap_member(call->result, "updated");
	if (!jmap_member(updated, id.text))
		jmap_put(updated, id.text, json_object());
	jmap_put(jmap_member(updated, id.text), "isActive", json_boolean(is_active));
}

/* A nil id deactivates the active script. */
static struct error *activate(struct jmap_call *call, struct uuid id)
{
	struct script_edit edit = {.kind = SCRIPT_ACTIVATE, .id = id};
	const char *new_state;
	TRY(scripts_edit(call->op, call->service->store, call->account, &edit));
	if (!uuid_is_nil(edit.was_active) && !uuid_equal(edit.was_active, id))
		report_activity(call, edit.was_active, false);
	if (!uuid_is_nil(id))
		report_activity(call, id, true);
	TRY(state(call, NULL, &new_state));
	jmap_put(call->result, "newState", json_string(new_state));
	return NULL;
}

/* An id that names no script is ignored (RFC 9661 2.4). */
static struct error *switch_script(struct jmap_call *call, const char *wanted, bool deactivates)
{
	struct uuid id;
	if (jmap_id_parse(jmap_resolve_id(call, wanted), SCRIPT_ID, &id) && !uuid_is_nil(id)) {
		struct error *err = activate(call, id);
		if (!err || err->kind != ERR_NOT_FOUND)
			return err;
	}
	return deactivates ? activate(call, (struct uuid){0}) : NULL;
}

static struct error *set(struct jmap_call *call)
{
	static const struct jmap_setter setter = {
		.state = state, .create = create, .update = update, .destroy = destroy};
	const char *wanted = NULL;
	bool deactivates = false;
	TRY(jmap_argument_string(call, "onSuccessActivateScript", &wanted));
	TRY(jmap_argument_bool(call, "onSuccessDeactivateScript", &deactivates));
	TRY(jmap_set(call, &setter, NULL));
	if (jmap_member(call->result, "notCreated") || jmap_member(call->result, "notUpdated") ||
		jmap_member(call->result, "notDestroyed"))
		return NULL;
	struct error *err = switch_script(call, wanted, deactivates);
	/* The error is reported as uncertain, because any other method error would say that nothing
	 * has changed. */
	return err ? op_fail(call->op, ERR_UNCERTAIN, "activate the script: %s",
			     error_chain(&call->op->arena, err))
		   : NULL;
}

/* ---- The other methods ---- */

static struct error *check_blob(struct jmap_call *call, const char *blob_id)
{
	struct slice source;
	TRY(read_blob(call, blob_id, &source));
	if (source.len > sieve_config.max_script_bytes)
		return jmap_fail(call, "tooLarge", "The script exceeds maxSizeScript");
	const struct error *err = script_check(call->op, source);
	return err ? jmap_fail(call, "invalidSieve", "%s", err->message) : NULL;
}

static struct error *validate(struct jmap_call *call)
{
	const char *blob_id = NULL;
	TRY(jmap_argument_string(call, "blobId", &blob_id));
	if (!blob_id)
		return jmap_fail(call, "invalidArguments", "blobId is required");
	struct error *err = check_blob(call, blob_id);
	if (err && !jmap_is_refusal(err))
		return err;
	jmap_put(call->result, "error", err ? jmap_set_error(call, err) : json_null());
	return NULL;
}

static struct error *get(struct jmap_call *call)
{
	return jmap_small_get(call, &type);
}

static struct error *changes(struct jmap_call *call)
{
	return jmap_small_changes(call, &type);
}

static struct error *query(struct jmap_call *call)
{
	return jmap_small_query(call, &type);
}

static struct error *query_changes(struct jmap_call *call)
{
	return jmap_small_query_changes(call, &type);
}

static json_t *describe(const struct jmap_user *user)
{
	return json_pack("{ss}", "implementation", "Holdfast");
}

static json_t *describe_account(const struct jmap_user *user, bool is_own)
{
	return json_pack("{si sI sI sI so s[s] sn}", "maxSizeScriptName", SCRIPT_NAME_MAX,
		"maxSizeScript", (json_int_t)sieve_config.max_script_bytes, "maxNumberScripts",
		(json_int_t)sieve_config.max_scripts, "maxNumberRedirects",
		(json_int_t)sieve_config.max_redirects, "sieveExtensions",
		jmap_words(sieve_extensions), "notificationMethods", "mailto", "externalLists");
}

static struct error *add_states(struct jmap_call *call, json_t *states)
{
	return jmap_add_document_state(call, SCRIPT_SET_DOCUMENT, "SieveScript", states);
}

static const struct jmap_method methods[] = {
	{"SieveScript/get", get, JMAP_GET_ARGUMENTS},
	{"SieveScript/changes", changes, JMAP_CHANGES_ARGUMENTS},
	{"SieveScript/set", set,
		JMAP_SET_ARGUMENTS " onSuccessActivateScript onSuccessDeactivateScript"},
	{"SieveScript/query", query, JMAP_QUERY_ARGUMENTS},
	{"SieveScript/queryChanges", query_changes, JMAP_QUERY_CHANGES_ARGUMENTS},
	{"SieveScript/validate", validate, "blobId"},
	{0},
};

const struct jmap_capability jmap_sieve_capability = {
	.uri = "urn:ietf:params:jmap:sieve",
	.describe = describe,
	.describe_account = describe_account,
	.is_personal = true,
	.methods = methods,
	.add_states = add_states,
};
