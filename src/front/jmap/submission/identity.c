/* Identity (RFC 8621 section 6). */

#include "front/jmap/james/capabilities.h"
#include "front/jmap/submission/internal.h"
#include "format/sieve/values.h"

#define WRITABLE "name replyTo bcc textSignature htmlSignature sortOrder"
#define USUAL_SORT_ORDER 100 /* as in Apache James */

static struct identity_owner owner_of(const struct jmap_call *call)
{
	return (struct identity_owner){
		call->service->store, call->service->accounts, call->account};
}

struct error *jmap_identity_find(
	struct jmap_call *call, const char *id, struct identity *ret_identity)
{
	struct uuid uuid;
	if (!jmap_id_parse(jmap_resolve_id(call, id), JMAP_IDENTITY, &uuid))
		return op_fail(call->op, ERR_NOT_FOUND, "there is no such identity");
	return identity_get(call->op, owner_of(call), uuid, ret_identity);
}

static json_t *addresses_of(struct identity_addresses list)
{
	json_t *array = list.items ? json_array() : json_null();
	for (size_t i = 0; list.items && i < list.count; i++)
		jmap_add(array, json_pack("{so so}", "name", jmap_text_or_null(list.items[i].name),
					"email", jmap_text(list.items[i].email)));
	return array;
}

static json_t *object_of(const struct jmap_call *call, const struct identity *identity)
{
	json_t *order = jmap_is_using(call, james_sort_order_capability.uri)
				? json_integer(identity->has_sort_order ? identity->sort_order
									: USUAL_SORT_ORDER)
				: NULL;
	return json_pack("{so so so so so so so sb so*}", "id",
		jmap_id_json(JMAP_IDENTITY, identity->id), "name", jmap_text(identity->name),
		"email", jmap_text(identity->email), "replyTo", addresses_of(identity->reply_to),
		"bcc", addresses_of(identity->bcc), "textSignature",
		jmap_text(identity->text_signature), "htmlSignature",
		jmap_text(identity->html_signature), "mayDelete", !identity->is_default,
		"sortOrder", order);
}

/* The default identities are refreshed only for a call without ids. A client that names ids has
 * them from such a call. */
static struct error *list(struct jmap_call *call, struct jmap_listing *listing)
{
	struct identities all;
	TRY(identities_read(call->op, owner_of(call), !jmap_member(call->arguments, "ids"), &all));
	for (size_t i = 0; i < all.count; i++)
		jmap_add(listing->objects, object_of(call, &all.items[i]));
	listing->version = all.version;
	listing->journal = all.journal;
	return NULL;
}

static const struct jmap_small_type type = {
	.id_kind = JMAP_IDENTITY,
	.properties = "id email mayDelete " WRITABLE,
	.list = list,
};

struct error *jmap_identity_get(struct jmap_call *call)
{
	return jmap_small_get(call, &type);
}

struct error *jmap_identity_changes(struct jmap_call *call)
{
	return jmap_small_changes(call, &type);
}

/* ---- Set ---- */

static struct error *read_addresses(struct jmap_call *call, const json_t *object, const char *name,
	struct identity_addresses *ret_list)
{
	const json_t *array = jmap_member(object, name);
	bool is_valid = json_is_array(array);
	*ret_list = (struct identity_addresses){.count = json_array_size(array)};
	if (!array)
		return NULL;
	ret_list->items =
		ARENA_ARRAY(&call->op->arena, struct identity_address, ret_list->count + 1);
	for (size_t i = 0; i < ret_list->count; i++) {
		const json_t *email = jmap_member(json_array_get(array, i), "email");
		const json_t *display = jmap_member(json_array_get(array, i), "name");
		is_valid &= json_is_string(email) && (!display || json_is_string(display));
		ret_list->items[i] =
			(struct identity_address){json_slice(display), json_slice(email)};
	}
	return is_valid ? NULL
			: jmap_fail_property(
				  call, name, "%s must be an array of EmailAddress objects", name);
}

static struct error *read_sort_order(
	struct jmap_call *call, const json_t *order, struct identity *identity)
{
	if (!jmap_is_using(call, james_sort_order_capability.uri))
		return order ? jmap_fail_property(call, "sortOrder", "sortOrder cannot be set")
			     : NULL;
	if (order && (!jmap_is_unsigned(order) || json_integer_value(order) > INT32_MAX))
		return jmap_fail_property(
			call, "sortOrder", "sortOrder must be between 0 and 2^31 - 1");
	identity->sort_order = (uint32_t)json_integer_value(order);
	identity->has_sort_order = order && identity->sort_order != USUAL_SORT_ORDER;
	return NULL;
}

static struct error *read_writable(
	struct jmap_call *call, const json_t *object, struct identity *identity)
{
	TRY(read_sort_order(call, jmap_member(object, "sortOrder"), identity));
	TRY(jmap_property_text(call, object, "name", &identity->name));
	TRY(read_addresses(call, object, "replyTo", &identity->reply_to));
	TRY(read_addresses(call, object, "bcc", &identity->bcc));
	TRY(jmap_property_text(call, object, "textSignature", &identity->text_signature));
	return jmap_property_text(call, object, "htmlSignature", &identity->html_signature);
}

static struct error *translate(struct jmap_call *call, struct error *err)
{
	bool is_too_large = err && err != call->failure && err->kind == ERR_INVALID;
	return is_too_large ? jmap_fail(call, "tooLarge", "%s", err->message) : err;
}

static struct error *create(struct jmap_call *call, void *context, json_t *object, json_t *report)
{
	struct identity identity = {0};
	const char *name;
	json_t *value;
	TRY(jmap_check_writable(call, NULL, object, "email " WRITABLE));
	TRY(jmap_property_text(call, object, "email", &identity.email));
	if (!address_is_valid(identity.email))
		return jmap_fail_property(call, "email", "email must be an address");
	TRY(read_writable(call, object, &identity));
	struct error *err = identity_create(call->op, owner_of(call), &identity);
	if (err)
		return err->kind == ERR_DENIED
			       ? jmap_fail(call, "forbiddenFrom", "%s", err->message)
			       : translate(call, err);
	json_t *created = jmap_keep(call, object_of(call, &identity));
	json_object_foreach (created, name, value)
		if (!json_equal(value, json_object_get(object, name)))
			jmap_put(report, name, json_incref(value));
	return NULL;
}

struct patching {
	struct jmap_call *call;
	json_t *patch;
};

static struct error *apply_patch(struct identity *identity, void *context)
{
	const struct patching *patching = context;
	struct jmap_call *call = patching->call;
	json_t *before = jmap_keep(call, object_of(call, identity)), *after;
	TRY(jmap_patch(call, before, patching->patch, &after));
	TRY(jmap_check_writable(call, before, after, WRITABLE));
	return read_writable(call, after, identity);
}

static struct error *update(
	struct jmap_call *call, void *context, const char *id, json_t *patch, json_t *report)
{
	struct uuid uuid;
	TRY(jmap_small_id(call, id, JMAP_IDENTITY, &uuid));
	return translate(call, identity_update(call->op, owner_of(call), uuid, apply_patch,
				       &(struct patching){call, patch}));
}

static struct error *destroy(struct jmap_call *call, void *context, const char *id)
{
	struct uuid uuid;
	TRY(jmap_small_id(call, id, JMAP_IDENTITY, &uuid));
	return identity_remove(call->op, owner_of(call), uuid);
}

static struct error *state(struct jmap_call *call, void *context, const char **ret_state)
{
	return jmap_document_state(call, IDENTITIES_DOCUMENT, ret_state);
}

struct error *jmap_identity_set(struct jmap_call *call)
{
	static const struct jmap_setter setter = {
		.state = state, .create = create, .update = update, .destroy = destroy};
	return jmap_set(call, &setter, NULL);
}
