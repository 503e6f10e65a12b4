/* The routes that show and change a folder's ACL. They act as the folder's owner. */

#include "users/access/sharing.h"
#include "admin/admin_private.h"

/* These letters are in the order of enum right. */
static const char letters[] = "lrswipkxtea";

static const struct admin_field mailbox_query[] = {
	{"mailbox", ADMIN_TEXT, "The path of the folder", 0, 1, 1000}, {0}};
static const struct admin_field entry_fields[] = {
	{"identifier", ADMIN_TEXT, "A user, $group or anyone; a leading - denies the rights", 0, 1,
		330},
	{"rights", ADMIN_TEXT, "Letters of lrswipkxtea (RFC 4314); none removes the entry", 0, 0,
		32},
	{0},
};
static const struct admin_field acl_fields[] = {
	{"entries", ADMIN_LIST, "The owner first", .fields = entry_fields}, {0}};

struct folder {
	struct principal owner;
	struct access_mailbox access;
	struct mailbox_status status;
};

static struct error *find_folder(struct admin_request *request, struct folder *ret_folder)
{
	struct user_info user;
	struct slice path = admin_argument(request, "mailbox");
	TRY(admin_path_user(request, &user));
	ret_folder->owner = (struct principal){
		user.account, request->context->store, request->context->accounts};
	return access_find(&request->op, ret_folder->owner,
		(struct access_name){user.account, path, path}, ACCESS_ADMINISTER,
		&ret_folder->access, &ret_folder->status);
}

static json_t *entry_json(struct op *op, const struct acl_entry *entry)
{
	char rights[sizeof(letters)] = "";
	size_t count = 0;
	for (size_t i = 0; letters[i]; i++)
		if (entry->rights >> i & 1)
			rights[count++] = letters[i];
	const char *name = arena_printf(
		&op->arena, "%s" SLICE_FMT, entry->is_negative ? "-" : "", SLICE_ARG(entry->name));
	return json_pack("{s:o, s:s}", "identifier", admin_json_text(slice_from_cstr(name)),
		"rights", rights);
}

static struct error *get_acl(struct admin_request *request)
{
	struct folder folder;
	struct acl acl;
	TRY(find_folder(request, &folder));
	TRY(access_get_acl(&request->op, folder.owner, &folder.access, &folder.status, &acl));
	json_t *entries = json_array();
	for (size_t i = 0; i < acl.count; i++)
		json_array_append_new(entries, entry_json(&request->op, &acl.entries[i]));
	request->answer = json_pack("{s:o}", "entries", entries);
	return NULL;
}

static struct error *put_entry(struct admin_request *request)
{
	struct slice name = admin_text_field(request, "identifier");
	struct slice given = admin_text_field(request, "rights");
	struct access_grantee grantee = {.is_negative = slice_starts_with(name, SLICE("-"))};
	struct folder folder;
	unsigned rights = 0;
	grantee.name = slice_from(name, grantee.is_negative);
	for (size_t i = 0; i < given.len; i++) {
		const char *letter = memchr(letters, AT(given, i), strlen(letters));
		if (!letter)
			return op_fail(&request->op, ERR_INVALID,
				"\"rights\" takes only the letters %s", letters);
		rights |= 1U << (letter - letters);
	}
	TRY(find_folder(request, &folder));
	return access_change_acl(&request->op, folder.owner, &folder.access, &folder.status,
		grantee, ACL_REPLACE, rights);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/acl", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_acl, "Shows the ACL of a folder", mailbox_query, NULL, acl_fields},
	{"PUT", "v1/users/{address}/acl", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, put_entry, "Sets or removes one entry of a folder's ACL", mailbox_query, entry_fields},
};
/* clang-format on */
const struct admin_routes admin_acl_routes = ADMIN_ROUTES(routes);
