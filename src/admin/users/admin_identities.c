/* The routes for the identities that a user sends with over JMAP. */

#include "admin/admin_private.h"
#include "users/identity/identities.h"

#define SIGNATURE_MAX 16000

static const struct admin_field identity_fields[] = {
	{"id", ADMIN_UUID, "The identity"},
	{"email", ADMIN_TEXT, "The sender's address"},
	{"name", ADMIN_TEXT, "The sender's name"},
	{"text_signature", ADMIN_TEXT, "The signature of plain text mail"},
	{"html_signature", ADMIN_TEXT, "The signature of HTML mail"},
	{"default", ADMIN_BOOL, "Whether it stands for the user's address or an alias"},
	{0},
};
static const struct admin_field identities_fields[] = {
	{"identities", ADMIN_LIST, "The identities", .fields = identity_fields}, {0}};
static const struct admin_field new_fields[] = {
	{"email", ADMIN_TEXT, "An address that the user may send as", 0, 3, 320},
	{"name", ADMIN_TEXT, "The sender's name", ADMIN_OPTIONAL},
	{"text_signature", ADMIN_TEXT, "The signature of plain text mail", ADMIN_OPTIONAL, 0,
		SIGNATURE_MAX},
	{"html_signature", ADMIN_TEXT, "The signature of HTML mail", ADMIN_OPTIONAL, 0,
		SIGNATURE_MAX},
	{0},
};
/* A change takes every field of a new identity except the address, which is fixed. */
#define CHANGE_FIELDS (new_fields + 1)

static struct error *find_owner(struct admin_request *request, struct identity_owner *ret_owner)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	*ret_owner = (struct identity_owner){
		request->context->store, request->context->accounts, user.account};
	return NULL;
}

static struct error *find_named(
	struct admin_request *request, struct identity_owner *ret_owner, struct uuid *ret_id)
{
	if (!uuid_parse(request->parts[4], ret_id))
		return op_fail(&request->op, ERR_NOT_FOUND, "the identity's id must be a UUID");
	return find_owner(request, ret_owner);
}

static json_t *identity_json(struct op *op, const struct identity *identity)
{
	return json_pack("{s:s, s:o, s:o, s:o, s:o, s:b}", "id",
		uuid_text(&op->arena, identity->id), "email", admin_json_text(identity->email),
		"name", admin_json_text(identity->name), "text_signature",
		admin_json_text(identity->text_signature), "html_signature",
		admin_json_text(identity->html_signature), "default", identity->is_default);
}

static struct error *list_identities(struct admin_request *request)
{
	struct identity_owner owner;
	struct identities all;
	TRY(find_owner(request, &owner));
	TRY(identities_read(&request->op, owner, true, &all));
	json_t *list = json_array();
	for (size_t i = 0; i < all.count; i++)
		json_array_append_new(list, identity_json(&request->op, &all.items[i]));
	request->answer = json_pack("{s:o}", "identities", list);
	return NULL;
}

static struct error *take_fields(struct identity *identity, void *context)
{
	struct admin_request *request = context;
	struct slice *const targets[] = {
		&identity->name, &identity->text_signature, &identity->html_signature};
	for (size_t i = 0; i < ARRAY_SIZE(targets); i++)
		if (json_object_get(request->body, CHANGE_FIELDS[i].name))
			*targets[i] = admin_text_field(request, CHANGE_FIELDS[i].name);
	return NULL;
}

static struct error *post_identity(struct admin_request *request)
{
	struct identity identity = {.email = admin_text_field(request, "email")};
	struct identity_owner owner;
	TRY(find_owner(request, &owner));
	TRY(take_fields(&identity, request));
	TRY(identity_create(&request->op, owner, &identity));
	request->answer = identity_json(&request->op, &identity);
	return NULL;
}

static struct error *put_identity(struct admin_request *request)
{
	struct identity_owner owner = {0};
	struct uuid id;
	TRY(find_named(request, &owner, &id));
	return identity_update(&request->op, owner, id, take_fields, request);
}

static struct error *delete_identity(struct admin_request *request)
{
	struct identity_owner owner = {0};
	struct uuid id;
	TRY(find_named(request, &owner, &id));
	return identity_remove(&request->op, owner, id);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/identities", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_identities, "Lists a user's sending identities", NULL, NULL, identities_fields},
	{"POST", "v1/users/{address}/identities", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, post_identity, "Adds an identity", NULL, new_fields, identity_fields},
	{"PUT", "v1/users/{address}/identities/{identity}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, put_identity, "Changes the given fields of an identity", NULL, CHANGE_FIELDS},
	{"DELETE", "v1/users/{address}/identities/{identity}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, delete_identity, "Removes an identity that is not a default"},
};
/* clang-format on */
const struct admin_routes admin_identity_routes = ADMIN_ROUTES(routes);
