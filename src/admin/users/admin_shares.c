/* The routes that share a whole mailbox. */

#include "admin/admin_private.h"
#include "mail/store/store.h"
#include "users/access/whole_account.h"

static const char *const levels[] = {"read", "write", "full", NULL};

static const struct admin_field grant_fields[] = {
	{"access", ADMIN_TEXT, "The rights on each folder; default write", ADMIN_OPTIONAL,
		.choices = levels},
	{"send_as", ADMIN_BOOL, "Whether the grantee may send with the mailbox's addresses",
		ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field share_fields[] = {
	{"grantee", ADMIN_TEXT, "A user or $group"},
	{"access", ADMIN_TEXT, "read, write, full or other"},
	{"send_as", ADMIN_BOOL, "Whether the grantee may send with the mailbox's addresses"},
	{0},
};
static const struct admin_field list_fields[] = {
	{"shares", ADMIN_LIST, "Who has the whole mailbox", .fields = share_fields}, {0}};

static struct error *list_shares(struct admin_request *request)
{
	struct mailbox_status inbox = {0};
	struct user_info user;
	struct acl acl;
	TRY(admin_path_user(request, &user));
	if (!mail_store_maildrops(request->context->store))
		TRY(mailbox_find(&request->op, request->context->store, user.account,
			SLICE("INBOX"), &inbox));
	TRY(acl_read(&request->op, inbox.acl, &acl));
	json_t *list = json_array();
	for (size_t i = 0; i < acl.count; i++)
		if (acl.entries[i].rights & RIGHT_WHOLE_ACCOUNT)
			json_array_append_new(
				list, json_pack("{s:o, s:s, s:b}", "grantee",
					      admin_json_text(acl.entries[i].name), "access",
					      access_level_of(&acl.entries[i]), "send_as",
					      (acl.entries[i].rights & RIGHT_SEND_AS) != 0));
	request->answer = json_pack("{s:o}", "shares", list);
	return NULL;
}

static struct error *set_rights(struct admin_request *request, unsigned rights)
{
	struct slice grantee = request->parts[4];
	struct user_info user;
	TRY(admin_path_user(request, &user));
	/* A grantee without a domain needs no check, because it is a group in the owner's
	 * domain. */
	if (rights && slice_find_char(grantee, '@') < grantee.len)
		TRY(admin_may_see(request, grantee));
	const struct principal owner = {
		user.account, request->context->store, request->context->accounts};
	return access_share_account(&request->op, owner, grantee, rights);
}

static struct error *grant(struct admin_request *request)
{
	struct slice level = admin_text_field(request, "access");
	bool sends = json_is_true(json_object_get(request->body, "send_as"));
	return set_rights(request, access_level_rights(level.len ? level : SLICE("write")) |
					   (sends ? RIGHT_SEND_AS : 0));
}

static struct error *revoke_share(struct admin_request *request)
{
	return set_rights(request, 0);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/shares", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_shares, "Lists who has a user's whole mailbox", NULL, NULL, list_fields},
	{"PUT", "v1/users/{address}/shares/{grantee}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, grant, "Gives a user or group all present and future folders, and optionally the right to send", NULL, grant_fields},
	{"DELETE", "v1/users/{address}/shares/{grantee}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, revoke_share, "Takes a user or group off every folder"},
};
/* clang-format on */
const struct admin_routes admin_share_routes = ADMIN_ROUTES(routes);
