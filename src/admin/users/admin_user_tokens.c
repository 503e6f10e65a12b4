/* Creates, lists and revokes the tokens and app passwords with which users log in. */

#include "admin/users/admin_user_tokens.h"

#include "users/auth/delegation.h"
#include "users/auth/login_policy.h"
#include "users/auth/token.h"
#include "users/auth/totp.h"
#include "base/clock.h"
#include "front/jmap/push/subscriptions.h"
#include "mail/store/store.h"

#define US_PER_DAY (86400 * US_PER_S)

static const struct admin_field token_fields[] = {
	{"id", ADMIN_UUID, "The token's id, which is not a secret"},
	{"name", ADMIN_TEXT, "The token's device or purpose"},
	{"created_us", ADMIN_TIME, "Creation time"},
	{"expires_us", ADMIN_TIME, "Expiry time; null if it never expires", ADMIN_NULLABLE},
	{0},
};
static const struct admin_field list_fields[] = {
	{"tokens", ADMIN_LIST, "Sorted by id", .fields = token_fields}, {0}};
static const struct admin_field new_fields[] = {
	{"name", ADMIN_TEXT, "Its device or purpose", 0, 1, 100},
	{"days", ADMIN_NUMBER, "Days until it expires; default: never", ADMIN_OPTIONAL, 1, 36500},
	{0},
};
static const struct admin_field made_fields[] = {
	{"id", ADMIN_UUID, "The token's id"},
	{"token", ADMIN_TEXT, "The user's Bearer token for JMAP; it is shown only once"},
	{0},
};

static const struct admin_field password_fields[] = {
	{"id", ADMIN_UUID, "The app password's id, which is not a secret"},
	{"name", ADMIN_TEXT, "Its device or purpose"},
	{"created_us", ADMIN_TIME, "Creation time"},
	{"expires_us", ADMIN_TIME, "Expiry time; null if it never expires", ADMIN_NULLABLE},
	{"protocols", ADMIN_TEXTS, "The protocols that it is limited to, if any", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field new_password_fields[] = {
	{"name", ADMIN_TEXT, "Its device or purpose", 0, 1, 100},
	{"days", ADMIN_NUMBER, "Days until it expires; default: never", ADMIN_OPTIONAL, 1, 36500},
	{"protocols", ADMIN_TEXTS, "The protocols that accept it; default: all",
		ADMIN_OPTIONAL | ADMIN_NOT_EMPTY, .choices = app_password_protocol_names},
	{0},
};
static const struct admin_field password_list_fields[] = {
	{"app_passwords", ADMIN_LIST, "Sorted by id", .fields = password_fields}, {0}};
static const struct admin_field made_password_fields[] = {
	{"id", ADMIN_UUID, "The app password's id"},
	{"password", ADMIN_TEXT, "The app password; it is shown only once"},
	{0},
};

struct error *admin_find_account(
	struct admin_request *request, struct slice address, struct account_id *ret_account)
{
	struct user_info user;
	TRY(user_get(&request->op, request->context->accounts, address, &user));
	*ret_account = user.account;
	return NULL;
}

static enum token_kind kind_of(const struct admin_request *request)
{
	return slice_equal(request->parts[3], SLICE("tokens")) ? TOKEN_BEARER : TOKEN_APP_PASSWORD;
}

static json_t *protocols_json(uint8_t protocols)
{
	json_t *names = protocols ? json_array() : NULL;
	for (size_t i = 0; app_password_protocol_names[i]; i++)
		if (protocols >> i & 1)
			json_array_append_new(names, json_string(app_password_protocol_names[i]));
	return names;
}

static uint8_t protocols_given(const struct admin_request *request)
{
	const json_t *names = json_object_get(request->body, "protocols");
	unsigned protocols = 0;
	for (size_t i = 0; i < json_array_size(names); i++)
		for (size_t k = 0; app_password_protocol_names[k]; k++)
			if (strcmp(json_string_value(json_array_get(names, i)),
				    app_password_protocol_names[k]) == 0)
				protocols |= 1U << k;
	return (uint8_t)protocols;
}

static struct error *list_tokens(struct admin_request *request)
{
	struct account_id account;
	struct token_info *tokens;
	size_t count;
	TRY(admin_find_account(request, request->parts[2], &account));
	TRY(token_list(&request->op, request->context->accounts, account, kind_of(request), &tokens,
		&count));
	json_t *list = json_array();
	for (size_t i = 0; i < count; i++) {
		const struct user_token *row = &tokens[i].row;
		json_array_append_new(list,
			json_pack("{s:s, s:o, s:I, s:o?, s:o*}", "id",
				uuid_text(&request->op.arena, tokens[i].id), "name",
				admin_json_text(row->name), "created_us",
				(json_int_t)row->created_us, "expires_us",
				row->expires_us ? json_integer((json_int_t)row->expires_us) : NULL,
				"protocols", protocols_json(row->protocols)));
	}
	request->answer = json_pack(
		"{s:o}", kind_of(request) == TOKEN_BEARER ? "tokens" : "app_passwords", list);
	return NULL;
}

static struct error *create_token(struct admin_request *request)
{
	struct op *op = &request->op;
	uint64_t days = admin_number_field(request, "days");
	struct account_id account;
	struct uuid id;
	struct slice secret;
	TRY(admin_find_account(request, request->parts[2], &account));
	const struct user_token token = {.name = admin_text_field(request, "name"),
		.expires_us = days ? clock_realtime_us() + days * US_PER_DAY : 0,
		.kind = (uint8_t)kind_of(request),
		.protocols = protocols_given(request)};
	TRY(token_create(op, request->context->accounts, account, token, &id, &secret));
	request->answer = json_pack("{s:s, s:o}", "id", uuid_text(&op->arena, id),
		kind_of(request) == TOKEN_BEARER ? "token" : "password", admin_json_text(secret));
	return NULL;
}

static struct error *revoke_token(struct admin_request *request)
{
	struct account_id account;
	struct uuid id;
	if (!uuid_parse(request->parts[4], &id))
		return op_fail(&request->op, ERR_NOT_FOUND, "the token id must be a UUID");
	TRY(admin_find_account(request, request->parts[2], &account));
	struct error *err = token_revoke(
		&request->op, request->context->accounts, account, kind_of(request), id);
	/* The sessions are also ended after ERR_NOT_FOUND, because an earlier request may have
	 * deleted the token and then failed to end them. */
	if (!err || err->kind == ERR_UNCERTAIN || err->kind == ERR_NOT_FOUND)
		TRY(admin_end_sessions(request, account));
	return err;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/tokens", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_tokens, "Lists a user's tokens", NULL, NULL, list_fields},
	{"POST", "v1/users/{address}/tokens", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, create_token, "Creates a token for a user and returns its secret once", NULL, new_fields, made_fields},
	{"DELETE", "v1/users/{address}/tokens/{token}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, revoke_token, "Revokes a user's token and closes the user's sessions"},
	{"GET", "v1/users/{address}/app-passwords", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_tokens, "Lists a user's app passwords", NULL, NULL, password_list_fields},
	{"POST", "v1/users/{address}/app-passwords", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, create_token, "Creates an app password and returns it once", NULL, new_password_fields, made_password_fields},
	{"DELETE", "v1/users/{address}/app-passwords/{app_password}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, revoke_token, "Revokes an app password and closes the user's sessions"},
};
/* clang-format on */
const struct admin_routes admin_user_token_routes = ADMIN_ROUTES(routes);
