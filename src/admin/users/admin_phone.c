/* The route that sets up a phone: an app password, in a link to the page that configures it. */

#include "admin/users/admin_phone.h"

#include "users/auth/token.h"
#include "users/directory/calendar_service.h"
#include "format/client_setup.h"
#include "format/text/base64url.h"
#include "admin/admin_qr_code.h"

static const struct admin_field new_fields[] = {{"name", ADMIN_TEXT, "The device", 0, 1, 100}, {0}};
static const struct admin_field made_fields[] = {
	{"id", ADMIN_UUID, "The app password's id"},
	{"password", ADMIN_TEXT, "The app password; it is shown only once"},
	{"url", ADMIN_TEXT, "The page that sets up the device; its fragment has the password"},
	{"qr_code", ADMIN_TEXTS, ADMIN_QR_CODE_HELP},
	{0},
};

bool admin_sets_up_phones(const struct admin_context *context)
{
	return context->clients->host.len && context->clients->ports[CLIENT_SELF_SERVICE_TLS];
}

static struct error *set_up_phone(struct admin_request *request)
{
	struct op *op = &request->op;
	const struct client_setup *clients = request->context->clients;
	struct user_info user;
	struct uuid id;
	struct slice password;
	bool has_calendars;
	if (!admin_sets_up_phones(request->context))
		return op_fail(op, ERR_INVALID,
			"setting up a phone requires admin.self_service_listen_tls and "
			"autoconfig.enabled; create an app password instead");
	TRY(admin_path_user(request, &user));
	TRY(calendars_are_offered(op, request->context->accounts, user.address, &has_calendars));
	TRY(token_create(op, request->context->accounts, user.account,
		(struct user_token){
			.kind = TOKEN_APP_PASSWORD, .name = admin_text_field(request, "name")},
		&id, &password));
	/* The password is in the URL's fragment, which a browser does not send, so no proxy logs
	 * it. */
	const char *url =
		arena_printf(&op->arena, "https://" SLICE_FMT ":%u/phone.html#" SLICE_FMT ".%s%s",
			SLICE_ARG(clients->host), clients->ports[CLIENT_SELF_SERVICE_TLS],
			SLICE_ARG(password), base64url_encode(&op->arena, user.address),
			has_calendars ? CLIENT_LOGIN_CALENDARS : "");
	request->answer = json_pack("{s:s, s:o, s:s, s:o}", "id", uuid_text(&op->arena, id),
		"password", admin_json_text(password), "url", url, "qr_code", admin_qr_code(url));
	return NULL;
}

/* The set-up page passes the login in a cookie that lasts a minute. So no URL has the password, no
 * node has to keep it, and any node can answer. No authentication is needed, because the profile
 * has only the login that the client has sent. */
void admin_answer_phone_profile(struct admin_request *request)
{
	struct arena *arena = &request->op.arena;
	const struct client_setup *clients = request->context->clients;
	const char *cookie =
		MHD_lookup_connection_value(request->connection, MHD_COOKIE_KIND, "holdfast-phone");
	struct client_login login;
	bool is_valid =
		clients->host.len && client_login_parse(arena, slice_from_cstr(cookie), &login);
	request->status = is_valid ? MHD_HTTP_OK : MHD_HTTP_GONE;
	request->content_type = is_valid ? APPLE_PROFILE_TYPE : "text/plain";
	const char *text = is_valid ? client_setup_apple_profile(arena, clients, &login)
				    : "This link has expired, or cookies are blocked. Set up the "
				      "phone again.\n";
	buf_append(&request->text, slice_from_cstr(text));
	request->is_answered = true;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/users/{address}/phones", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, set_up_phone, "Creates an app password, and a QR code that sets up a phone with it", NULL, new_fields, made_fields},
};
/* clang-format on */
const struct admin_routes admin_phone_routes = ADMIN_ROUTES(routes);
