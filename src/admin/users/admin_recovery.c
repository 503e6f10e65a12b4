/* The routes for a user's recovery address, and for a forgotten password. */

#include "admin/admin_login.h"
#include "admin/users/account_mail.h"
#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "base/sync.h"
#include "users/auth/link.h"
#include "users/auth/login_name.h"

#define HOUR_US (3600 * US_PER_S)
#define CONFIRMATION_US (24 * HOUR_US)
#define RESET_US HOUR_US
/* Within this window, a user gets at most one link, and a client may make REQUESTS_MAX requests to
 * each node. */
#define WINDOW_US (600 * US_PER_S)
#define REQUESTS_MAX 30
#define CLIENT_SLOTS 4096
/* Every response takes this long, which hides whether a mail was sent. */
#define RESPONSE_MS 1000

static const struct admin_field shown_fields[] = {
	{"address", ADMIN_TEXT, "The confirmed address; null if there is none", ADMIN_NULLABLE},
	{"unconfirmed", ADMIN_TEXT, "The address that a link was sent to; null if there is none",
		ADMIN_NULLABLE},
	{0},
};
static const struct admin_field new_fields[] = {
	{"address", ADMIN_TEXT, "An address on another server", 0, 3, 320}, {0}};
static const struct admin_field forgotten_fields[] = {
	{"address", ADMIN_TEXT, "The user", 0, 1, 320}, {0}};

static json_t *text_or_null(struct slice text)
{
	return text.len ? admin_json_text(text) : json_null();
}

static struct error *show(struct admin_request *request)
{
	struct op *op = &request->op;
	struct user_info user;
	struct user_link link;
	struct slice address;
	bool is_pending;
	TRY(admin_path_user(request, &user));
	TRY(recovery_address_get(op, request->context->accounts, user.account, &address));
	TRY(link_find(
		op, request->context->accounts, &user, LINK_CONFIRMATION, &link, &is_pending));
	request->answer = json_pack("{s:o, s:o}", "address", text_or_null(address), "unconfirmed",
		text_or_null(is_pending ? link.sent_to : SLICE_NONE));
	return NULL;
}

static struct error *propose(struct admin_request *request)
{
	struct user_info user;
	struct user_link link = {.expires_us = clock_realtime_us() + CONFIRMATION_US};
	TRY(admin_path_user(request, &user));
	TRY(account_mail_check_recipient(
		request, admin_text_field(request, "address"), true, &link.sent_to));
	TRY(admin_find_rights(request, &user, &link.rights));
	return account_mail_make_link(
		request, &user, LINK_CONFIRMATION, link, &(const char *){NULL});
}

static struct error *remove_address(struct admin_request *request)
{
	struct op *op = &request->op;
	struct user_info user;
	struct slice former = SLICE_NONE;
	TRY(admin_path_user(request, &user));
	if (request->is_self_service)
		TRY(recovery_address_get(op, request->context->accounts, user.account, &former));
	TRY(recovery_address_remove(op, request->context->accounts, user.account));
	if (former.len)
		account_mail_notify(request, &user, former, "Your recovery address was removed");
	return NULL;
}

/* Clients that share a slot share its limit. */
static bool client_may_ask(const struct peer_address *peer)
{
	static struct mutex lock = MUTEX_INIT;
	static struct {
		uint64_t until_us;
		unsigned count;
	} slots[CLIENT_SLOTS];
	uint8_t digest[SHA256_SIZE];
	sha256_of(slice_of(peer->key, sizeof(peer->key)), digest);
	const size_t at = ((size_t)digest[0] << 8 | digest[1]) % CLIENT_SLOTS;
	const uint64_t now_us = clock_realtime_us();
	AUTO_LOCK(&lock);
	if (now_us >= slots[at].until_us) {
		slots[at].until_us = now_us + WINDOW_US;
		slots[at].count = 0;
	}
	return slots[at].count++ < REQUESTS_MAX;
}

/* An administrator or a delegate gets no reset link, because access to a mailbox on another server
 * must not open other people's mail. */
static struct error *send_reset_link(struct admin_request *request, struct slice name)
{
	struct op *op = &request->op;
	struct accounts *accounts = request->context->accounts;
	struct user_link earlier, link = {.expires_us = clock_realtime_us() + RESET_US};
	struct user_info user;
	struct login login;
	bool has_earlier;
	struct error *err = account_find_login(op, accounts, name, &login);
	if (err || !login.is_enabled)
		return err && err->kind != ERR_NOT_FOUND ? err : NULL;

	TRY(user_get(op, accounts, login.address, &user));
	TRY(recovery_address_get(op, accounts, user.account, &link.sent_to));
	TRY(admin_find_rights(request, &user, &link.rights));
	TRY(link_find(op, accounts, &user, LINK_RESET, &earlier, &has_earlier));
	if (!link.sent_to.len || link.rights ||
		(has_earlier && slice_equal(earlier.sent_to, link.sent_to) &&
			clock_realtime_us() < earlier.created_us + WINDOW_US))
		return NULL;
	TRY(account_mail_make_link(request, &user, LINK_RESET, link, &(const char *){NULL}));
	log_info(op, "password-link-sent", FIELD_SLICE("user", user.address),
		FIELD_TEXT("peer", request->peer.text));
	return NULL;
}

static struct error *forgot_password(struct admin_request *request)
{
	struct op *op = &request->op;
	const uint64_t begun_ns = clock_monotonic_ns();
	TRY(account_mail_require_links(request));
	if (!client_may_ask(&request->peer)) {
		request->status = MHD_HTTP_TOO_MANY_REQUESTS;
		return op_fail(op, ERR_DENIED, "too many requests; try again later");
	}

	/* The client is not told of a failure, which would show that the user exists. */
	struct error *err = send_reset_link(
		request, login_name_qualify(op, admin_text_field(request, "address")));
	if (err)
		log_warn(op, "password-link-not-sent", FIELD_ERROR(op, err));
	op->has_unsent_change = false;
	request->hold_ms =
		RESPONSE_MS - (clock_monotonic_ns() - begun_ns) / NS_PER_MS % RESPONSE_MS;
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/recovery-address", ADMIN_OPERATE, ADMIN_PATH_DOMAIN, 200, show, "Shows where the link for a forgotten password goes", NULL, NULL, shown_fields},
	{"PUT", "v1/users/{address}/recovery-address", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, propose, "Mails a link that confirms a recovery address; only on the self-service listener", NULL, new_fields},
	{"DELETE", "v1/users/{address}/recovery-address", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, remove_address, "Removes a user's recovery address"},
	{"POST", "v1/forgot-password", ADMIN_OPEN, ADMIN_SCOPE_IS_OWN, 204, forgot_password, "Mails a link to the user's recovery address, if there is one; only on the self-service listener", NULL, forgotten_fields},
};
/* clang-format on */
const struct admin_routes admin_recovery_routes = ADMIN_ROUTES(routes);
