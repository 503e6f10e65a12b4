/* The routes with which the calendar service saves and reads its copies of a user's data. */

#include "admin/users/admin_calendar_copies.h"

#include "format/text/encoding.h"
#include "users/directory/calendar_copies.h"

static const struct admin_field copy_fields[] = {
	{"saved_us", ADMIN_TIME, "When it was saved"},
	{"bytes", ADMIN_NUMBER, "Its size"},
	{0},
};
static const struct admin_field copies_query[] = {
	{"saved_us", ADMIN_TIME, "Adds the content of the copy with this time", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field copies_fields[] = {
	{"copies", ADMIN_LIST, "The newest first", .fields = copy_fields},
	{"erased", ADMIN_BOOL, "Whether the account had copies and has been erased"},
	{"content", ADMIN_BASE64, "The content of the chosen copy", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field new_fields[] = {
	{"content", ADMIN_BASE64, "The copy, in the calendar service's format"}, {0}};

/* The route's validation has checked that the path segment is a UUID. */
static struct account_id path_account(const struct admin_request *request)
{
	struct account_id account = {0};
	(void)!uuid_parse(request->parts[2], &account.uuid);
	return account;
}

static struct error *get_copies(struct admin_request *request)
{
	struct op *op = &request->op;
	struct mail_store *store = request->context->store;
	struct calendar_copies copies;
	struct slice content = SLICE_NONE;
	const uint64_t chosen_us = admin_number_argument(request, "saved_us");
	bool is_found = false;
	TRY(calendar_copies_list(op, store, path_account(request), &copies));
	json_auto_t *list = json_array();
	for (size_t i = 0; i < copies.count; i++) {
		const struct calendar_copy copy = copies.items[i];
		json_array_append_new(
			list, json_pack("{s:I, s:I}", "saved_us", (json_int_t)copy.saved_us,
				      "bytes", (json_int_t)copy.size_bytes));
		if (copy.saved_us != chosen_us)
			continue;
		TRY(calendar_copy_read(op, store, path_account(request), copy, &content));
		is_found = true;
	}
	if (chosen_us && !is_found)
		return op_fail(op, ERR_NOT_FOUND, "no calendar copy has this time");

	struct buf text = buf_in(&op->arena);
	base64_encode(&text, content);
	request->answer = json_pack("{s:O, s:b, s:o*}", "copies", list, "erased", copies.is_erased,
		"content", is_found ? admin_json_text(buf_as_slice(&text)) : NULL);
	return NULL;
}

static struct error *post_copy(struct admin_request *request)
{
	struct slice content;
	if (!base64_decode(&request->op.arena, admin_text_field(request, "content"), &content))
		return op_fail(&request->op, ERR_INVALID, "\"content\" must be base64");
	return calendar_copy_add(
		&request->op, request->context->store, path_account(request), content);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/calendar-copies/{account_id}", ADMIN_ADMIN, ADMIN_SERVER, 200, get_copies, "Lists the saved copies of an account's calendars and contacts, or reads one", copies_query, NULL, copies_fields, .is_audited = true},
	{"POST", "v1/calendar-copies/{account_id}", ADMIN_ADMIN, ADMIN_SERVER, 204, post_copy, "Saves a copy of an account's calendars and contacts", NULL, new_fields},
};
/* clang-format on */
const struct admin_routes admin_calendar_copy_routes = ADMIN_ROUTES(routes);
