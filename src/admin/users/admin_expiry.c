/* The routes that empty a folder and expire old mail. */

#include "base/clock.h"
#include "format/text/charset.h"
#include "admin/admin_private.h"
#include "jobs/task/expire_kind.h"
#include "jobs/task/task.h"

#define AGE_MAX_S (100ULL * 366 * 86400)

static const struct admin_field mailbox_query[] = {
	{"mailbox", ADMIN_TEXT, "The path of the folder", 0, 1, 1000}, {0}};
static const struct admin_field emptied_fields[] = {
	{"deleted", ADMIN_NUMBER, "Number of messages deleted"}, {0}};
static const struct admin_field expiry_fields[] = {
	{"mailbox", ADMIN_TEXT, "The path of the folder, or a special use such as \\Trash", 0, 1,
		1000},
	{"older_than_s", ADMIN_NUMBER, "Delete mail that has been in the folder for this long", 0,
		1, AGE_MAX_S},
	{0},
};

static struct error *empty_folder(struct admin_request *request)
{
	struct op *op = &request->op;
	struct mail_store *store = request->context->store;
	struct user_info user;
	struct mailbox_status folder;
	struct expunge_result result;
	TRY(admin_path_user(request, &user));
	TRY(mailbox_find(op, store, user.account, admin_argument(request, "mailbox"), &folder));
	TRY(mailbox_expunge(op, store, user.account, folder.id, NULL, false, &result));
	request->answer = json_pack("{s:I}", "deleted", (json_int_t)uid_set_size(&result.expunged));
	return NULL;
}

/* If `user` is NULL, the task covers all users. */
static struct error *submit_expiry(struct admin_request *request, const struct user_info *user)
{
	struct op *op = &request->op;
	struct mailbox_status status;
	struct slice folder;
	uint64_t now_us = clock_realtime_us();
	uint64_t age_us = admin_number_field(request, "older_than_s") * US_PER_S;
	if (!utf8_to_nfc(&op->arena, admin_text_field(request, "mailbox"), &folder))
		return op_fail(op, ERR_INVALID, "\"mailbox\" must be UTF-8");
	if (user && !task_expire_special_use(folder))
		TRY(mailbox_find(op, request->context->store, user->account, folder, &status));
	return admin_submit_task(request, &(struct task_request){.kind = SLICE("expire"),
						  .subject = user ? user->address : SLICE_NONE,
						  .input = task_expire_input(&op->arena, folder,
							  now_us - MIN_OF(age_us, now_us))});
}

static struct error *expire_user(struct admin_request *request)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	return submit_expiry(request, &user);
}

static struct error *expire_all(struct admin_request *request)
{
	return submit_expiry(request, NULL);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"DELETE", "v1/users/{address}/messages", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, empty_folder, "Deletes all mail in a folder", mailbox_query, NULL, emptied_fields},
	{"POST", "v1/users/{address}/expire", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, expire_user, "Starts a task that deletes old mail from a folder", NULL, expiry_fields, admin_task_id_fields},
	{"POST", "v1/expire", ADMIN_ADMIN, ADMIN_SERVER, 201, expire_all, "Starts a task that deletes old mail from a folder of every user", NULL, expiry_fields, admin_task_id_fields},
};
/* clang-format on */
const struct admin_routes admin_expiry_routes = ADMIN_ROUTES(routes);
