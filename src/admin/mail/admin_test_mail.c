/* The routes that send a test mail or a given message, in the same way as a user's own mail is
 * sent. */

#include "admin/admin_private.h"
#include "format/text/encoding.h"
#include "mta/intake/submit.h"

static const struct admin_field request_fields[] = {
	{"to", ADMIN_TEXT, "The recipient", 0, 3, 320}, {0}};
static const struct admin_field sent_fields[] = {
	{"id", ADMIN_UUID, "The mail's id, for a trace"}, {0}};

static const struct admin_field message_fields[] = {
	{"content", ADMIN_BASE64, "The message; To, Cc and Bcc name the recipients"}, {0}};

static struct error *send_as(struct admin_request *request, const struct user_info *user,
	struct slice content, struct submission_recipient *to, size_t count)
{
	struct op *op = &request->op;
	const struct submit_service service = {request->context->delivery, request->context->rules};
	struct submit_request mail = {.account = user->account,
		.login = user->address,
		.content = content,
		.record = {.sender.address = user->address,
			.recipients = to,
			.recipient_count = count}};
	struct error *err = submit(op, &service, &mail);
	if (err)
		return mail.fault == SUBMIT_OTHER ? err
						  : op_fail(op, ERR_INVALID, "%s", err->message);
	request->answer = json_pack("{s:s}", "id", uuid_text(&op->arena, mail.record.id));
	return NULL;
}

static struct error *send_message(struct admin_request *request)
{
	struct op *op = &request->op;
	struct buf found = buf_in(&op->arena);
	struct user_info user;
	struct slice content;
	TRY(admin_path_user(request, &user));
	if (!base64_decode(&op->arena, admin_text_field(request, "content"), &content))
		return op_fail(op, ERR_INVALID, "\"content\" must be base64");
	submit_header_addresses(&found, content, "To");
	submit_header_addresses(&found, content, "Cc");
	submit_header_addresses(&found, content, "Bcc");
	const size_t count = found.len / sizeof(struct slice);
	struct submission_recipient *to =
		ARENA_ARRAY(&op->arena, struct submission_recipient, count + 1);
	for (size_t i = 0; i < count; i++)
		LOAD(&to[i].given.address, found, i * sizeof(struct slice));
	return send_as(request, &user, content, to, count);
}

static struct error *send_test_mail(struct admin_request *request)
{
	struct op *op = &request->op;
	struct submission_recipient to = {.given.address = admin_text_field(request, "to")};
	struct user_info user;
	TRY(admin_path_user(request, &user));
	/* The recipient can go into the header unchecked, because submit() refuses an invalid
	 * address before it uses the content. */
	const char *content = arena_printf(&op->arena,
		"From: <" SLICE_FMT ">\r\nTo: <" SLICE_FMT ">\r\nSubject: Test mail\r\n\r\n"
		"An administrator sent this mail to test the server %s.\r\n",
		SLICE_ARG(user.address), SLICE_ARG(to.given.address),
		request->context->delivery->server_name);
	return send_as(request, &user, slice_from_cstr(content), &to, 1);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/users/{address}/send", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, send_message, "Sends a message from a user", NULL, message_fields, sent_fields},
	{"POST", "v1/users/{address}/test-mail", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, send_test_mail, "Sends a test mail from a user", NULL, request_fields, sent_fields},
};
/* clang-format on */
const struct admin_routes admin_test_mail_routes = ADMIN_ROUTES(routes);
