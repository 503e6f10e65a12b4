/* The routes that turn a user's two-step login on and off. */

#include "admin/users/admin_totp.h"

#include "base/hex.h"
#include "users/directory/login_terms.h"
#include "users/auth/totp.h"
#include "base/random.h"
#include "format/text/base64url.h"
#include "storage/schema/feature_level.h"
#include "admin/admin_login.h"
#include "admin/admin_qr_code.h"
#include "admin/users/admin_user_tokens.h"

static const struct admin_field state_fields[] = {
	{"enabled", ADMIN_BOOL,
		"Whether the web pages ask for a code, and mail programs need app passwords"},
	{"recovery_codes_left", ADMIN_NUMBER, "The number of unused recovery codes"},
	{"confirmed", ADMIN_BOOL,
		"Whether an administrator of the server has set it up or confirmed it, which the "
		"console requires"},
	{0}};
static const struct admin_field confirm_fields[] = {
	{"code", ADMIN_TEXT, "The current code, from the user", 0, 6, 6}, {0}};
static const struct admin_field recovery_fields[] = {
	{"codes", ADMIN_TEXTS,
		"Each stands in once for a code of the app; they are shown only once"},
	{0},
};
const struct admin_field admin_totp_offer_fields[] = {
	{"key", ADMIN_TEXT, "The new key, for the request that turns it on"},
	{"secret", ADMIN_TEXT, "The same in base32, to be typed into an authenticator app"},
	{"url", ADMIN_TEXT, "The same as an otpauth URL"},
	{"qr_code", ADMIN_TEXTS, ADMIN_QR_CODE_HELP},
	{0},
};
static const struct admin_field enable_fields[] = {
	{"key", ADMIN_TEXT, "The key that was offered", 0, 1, 100},
	{"code", ADMIN_TEXT, "Its current code", 0, 6, 6},
	{0},
};

static struct error *show(struct admin_request *request)
{
	struct user_info user;
	bool is_enabled, is_confirmed;
	TRY(admin_path_user(request, &user));
	TRY(totp_is_enabled(&request->op, request->context->accounts, user.account, &is_enabled));
	TRY(totp_is_confirmed(
		&request->op, request->context->accounts, user.account, &is_confirmed));
	size_t left;
	TRY(totp_count_recovery_codes(
		&request->op, request->context->accounts, user.account, &left));
	request->answer = json_pack("{s:b, s:I, s:b}", "enabled", is_enabled, "recovery_codes_left",
		(json_int_t)left, "confirmed", is_confirmed);
	return NULL;
}

json_t *admin_totp_offer(struct arena *arena, struct slice address)
{
	uint8_t key[TOTP_KEY_SIZE];
	struct buf url = buf_in(arena);
	random_bytes(key, sizeof(key));
	const char *secret = totp_key_base32(arena, slice_of(key, sizeof(key)));
	buf_append(&url, SLICE("otpauth://totp/Mail:"));
	percent_encode(&url, address, ".");
	buf_printf(&url, "?issuer=Mail&secret=%s", secret);
	const char *text = arena_cstr(arena, buf_as_slice(&url));
	return json_pack("{s:s, s:s, s:s, s:o}", "key",
		base64url_encode(arena, slice_of(key, sizeof(key))), "secret", secret, "url", text,
		"qr_code", admin_qr_code(text));
}

static struct error *offer(struct admin_request *request)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	request->answer = admin_totp_offer(&request->op.arena, user.address);
	return NULL;
}

struct error *admin_totp_key_given(struct admin_request *request, struct slice *ret_key)
{
	if (base64url_decode(&request->op.arena, admin_text_field(request, "key"), ret_key) &&
		ret_key->len == TOTP_KEY_SIZE)
		return NULL;
	return op_fail(
		&request->op, ERR_INVALID, "\"key\" must be one that this server has offered");
}

/* Below feature level 9 a key cannot be stored as unconfirmed. A key that an administrator enrolled
 * with the mail password alone would then open the console, so such an enrolment is refused. */
static struct error *refuse_for_administrator(
	struct admin_request *request, const struct user_info *user)
{
	bool has_right;
	TRY(admin_has_console_right(request, user, &has_right));
	if (!has_right)
		return NULL;
	return op_fail(&request->op, ERR_DENIED,
		"until all nodes are upgraded, only the server's administrator can set up two-step "
		"login for an administrator");
}

static struct error *enable(struct admin_request *request)
{
	struct op *op = &request->op;
	struct user_info user;
	struct slice key;
	const char *pass;
	TRY(admin_path_user(request, &user));
	TRY(admin_totp_key_given(request, &key));

	/* A caller on the self-service listener is restricted to a domain too, and so does not
	 * count as the operator. */
	const bool is_by_operator = !request->caller.domains.len;
	const bool can_record = features_allow(FEATURE_LEVEL_9);
	if (!is_by_operator && !can_record)
		TRY(refuse_for_administrator(request, &user));
	TRY(totp_enable(op, request->context->accounts, user.account, key,
		admin_text_field(request, "code"), is_by_operator || !can_record, &pass));
	if (slice_equal(request->caller.name, user.address))
		request->pass = pass;
	return admin_end_sessions(request, user.account);
}

static struct error *confirm(struct admin_request *request)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	return totp_confirm(&request->op, request->context->accounts, user.account,
		admin_text_field(request, "code"));
}

static struct error *disable(struct admin_request *request)
{
	struct user_info user;
	bool is_required = false;
	TRY(admin_path_user(request, &user));
	if (request->is_self_service)
		TRY(domain_requires_two_step(
			&request->op, request->context->accounts, user.address, &is_required));
	if (is_required)
		return op_fail(&request->op, ERR_INVALID,
			"your domain requires two-step login; for a new app, ask your "
			"administrator");
	return totp_disable(&request->op, request->context->accounts, user.account);
}

static struct error *new_recovery_codes(struct admin_request *request)
{
	struct user_info user;
	const char *codes[TOTP_RECOVERY_CODES];
	TRY(admin_path_user(request, &user));
	TRY(totp_new_recovery_codes(&request->op, request->context->accounts, user.account, codes));
	json_t *list = json_array();
	for (size_t i = 0; i < TOTP_RECOVERY_CODES; i++)
		json_array_append_new(list, json_string(codes[i]));
	request->answer = json_pack("{s:o}", "codes", list);
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/totp", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, show, "Shows whether a user has two-step login", NULL, NULL, state_fields},
	{"POST", "v1/users/{address}/totp", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, offer, "Offers a new TOTP key, and changes nothing", NULL, NULL, admin_totp_offer_fields},
	{"PUT", "v1/users/{address}/totp", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, enable, "Turns two-step login on, and closes the user's sessions", NULL, enable_fields},
	{"DELETE", "v1/users/{address}/totp", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, disable, "Turns two-step login off"},
	{"POST", "v1/users/{address}/totp/confirm", ADMIN_ADMIN, ADMIN_SERVER, 204, confirm, "Confirms that an authenticator is the user's, so that it can open the console", NULL, confirm_fields},
	{"POST", "v1/users/{address}/totp/recovery-codes", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, new_recovery_codes, "Replaces a user's recovery codes", NULL, NULL, recovery_fields},
};
/* clang-format on */
const struct admin_routes admin_totp_routes = ADMIN_ROUTES(routes);
