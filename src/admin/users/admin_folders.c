/* The routes for a user's folders. */

#include "admin/admin_private.h"
#include "mail/store/store.h"

static const struct admin_field folder_fields[] = {
	{"path", ADMIN_TEXT, "The path, with / as the separator"},
	{"messages", ADMIN_NUMBER, "Number of messages"},
	{"unseen", ADMIN_NUMBER, "Number of messages without \\Seen"},
	{"bytes", ADMIN_NUMBER, "Total size in bytes"},
	{"uidvalidity", ADMIN_NUMBER, "UIDVALIDITY"},
	{"uidnext", ADMIN_NUMBER, "UIDNEXT"},
	{"subscribed", ADMIN_BOOL, "Whether the user is subscribed"},
	{0},
};
static const struct admin_field folders_fields[] = {
	{"folders", ADMIN_LIST, "INBOX first, then sorted by path", .fields = folder_fields}, {0}};
static const struct admin_field path_fields[] = {
	{"path", ADMIN_TEXT, "The path of the folder", 0, 1, 1000}, {0}};

static json_t *folder_json(const struct mailbox_status *status)
{
	return json_pack("{s:o, s:I, s:I, s:I, s:I, s:I, s:b}", "path",
		admin_json_text(status->path), "messages", (json_int_t)status->messages, "unseen",
		(json_int_t)status->unseen, "bytes", (json_int_t)status->bytes, "uidvalidity",
		(json_int_t)status->uidvalidity, "uidnext", (json_int_t)status->uidnext,
		"subscribed", status->is_subscribed);
}

static struct error *list_folders(struct admin_request *request)
{
	struct user_info user;
	struct mailbox_list folders;
	TRY(admin_path_user(request, &user));
	TRY(mailbox_list(&request->op, request->context->store, user.account, &folders));
	json_t *list = json_array();
	for (size_t i = 0; i < folders.count; i++)
		json_array_append_new(list, folder_json(&folders.items[i]));
	request->answer = json_pack("{s:o}", "folders", list);
	return NULL;
}

static struct error *post_folder(struct admin_request *request)
{
	struct user_info user;
	struct mailbox_status status;
	struct slice path = admin_text_field(request, "path");
	struct mail_store *store = request->context->store;
	TRY(admin_path_user(request, &user));
	TRY(mailbox_create_subscribed(&request->op, store, user.account, path, NULL));
	TRY(admin_read_back(
		&request->op, mailbox_find(&request->op, store, user.account, path, &status)));
	request->answer = folder_json(&status);
	return NULL;
}

static struct error *delete_folder(struct admin_request *request)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	return mailbox_delete(&request->op, request->context->store, user.account,
		admin_argument(request, "path"), NULL);
}

static const struct admin_field subscribed_fields[] = {
	{"subscribed", ADMIN_NUMBER, "Folders that were not subscribed before"}, {0}};

/* Other subscriptions are kept, because they may name other users' folders. */
static struct error *subscribe_all(struct admin_request *request)
{
	struct op *op = &request->op;
	struct mail_store *store = request->context->store;
	struct user_info user;
	struct mailbox_list folders;
	json_int_t added = 0;
	TRY(admin_path_user(request, &user));
	TRY(mailbox_list(op, store, user.account, &folders));
	for (size_t i = 0; i < folders.count; i++) {
		if (folders.items[i].is_subscribed)
			continue;
		TRY(mailbox_subscribe(op, store, user.account, folders.items[i].path, true));
		added++;
	}
	request->answer = json_pack("{s:I}", "subscribed", added);
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/folders", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_folders, "Lists an account's folders", NULL, NULL, folders_fields},
	{"POST", "v1/users/{address}/folders", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, post_folder, "Adds a folder and any missing parents", NULL, path_fields, folder_fields},
	{"POST", "v1/users/{address}/subscribe-all", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, subscribe_all, "Subscribes a user to all of the user's folders", NULL, NULL, subscribed_fields},
	{"DELETE", "v1/users/{address}/folders", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, delete_folder, "Removes a folder and its mail", path_fields},
};
/* clang-format on */
const struct admin_routes admin_folder_routes = ADMIN_ROUTES(routes);
