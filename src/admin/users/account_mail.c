/* Implements account_mail.h. The mail has an empty sender, and no text that a caller has chosen. */

#include "admin/users/account_mail.h"

#include "base/clock.h"
#include "base/log.h"
#include "format/client_setup.h"
#include "format/compose.h"
#include "format/date.h"
#include "mta/intake/intake.h"
#include "mta/limits/counter.h"
#include "storage/schema/feature_level.h"
#include "users/auth/link.h"
#include "users/directory/addresses/targets.h"
#include "users/directory/tenants/tenants.h"

static const struct {
	const char *subject, *purpose;
} link_texts[LINK_KIND_COUNT] = {
	[LINK_INVITATION] = {"Set up your mail account", "choose the password of"},
	[LINK_RESET] = {"Choose a new password", "choose a new password for"},
	[LINK_CONFIRMATION] = {"Confirm your recovery address",
		"receive the links for a forgotten password of"},
};

struct error *account_mail_check_recipient(struct admin_request *request, struct slice given,
	bool must_be_outside, struct slice *ret_address)
{
	struct op *op = &request->op;
	struct slice stored;
	TRY(address_normalise(op, request->context->accounts, given, &(struct address){0}));
	TRY(target_encode(op, request->context->accounts, given, &stored));
	const bool is_outside = slice_starts_with(stored, OUTSIDE_PREFIX);
	if (slice_starts_with(stored, ERROR_PREFIX) || (must_be_outside && !is_outside))
		return op_fail(op, ERR_INVALID, "give an address on another server");

	size_t count = 0;
	struct error *err = is_outside ? NULL
				       : account_resolve(op, request->context->accounts, stored,
						 &(struct delivery_target *){NULL}, &count);
	if (err && err->kind == ERR_NOT_FOUND)
		return op_fail(op, ERR_INVALID, SLICE_FMT " receives no mail", SLICE_ARG(stored));
	if (!err && count > 1)
		request->warning =
			"the link goes to several recipients, and each of them can use it";
	*ret_address = target_text(stored);
	return err;
}

struct error *account_mail_require_links(struct admin_request *request)
{
	if (!request->context->clients->ports[CLIENT_SELF_SERVICE_TLS])
		return op_fail(
			&request->op, ERR_INVALID, "a link requires admin.self_service_listen_tls");
	if (!features_allow(FEATURE_LEVEL_9))
		return op_fail(&request->op, ERR_INVALID,
			"a link requires feature level 9; upgrade all nodes");
	return NULL;
}

static const char *date_text(struct arena *arena, uint64_t us)
{
	struct buf out = buf_in(arena);
	date_print_rfc5322(&out, (struct date){.seconds = (int64_t)(us / US_PER_S)});
	return arena_cstr(arena, buf_as_slice(&out));
}

struct letter {
	const struct user_info *user;
	const char *subject, *text;
};

static struct delivery_mail compose(
	struct admin_request *request, const struct letter *letter, struct slice to)
{
	struct arena *arena = &request->op.arena;
	const char *id = uuid_text(arena, uuid_random());
	const struct slice from = join_texts(
		&request->op, SLICE("postmaster@"), domain_of_name(letter->user->address));
	struct buf out = buf_in(arena);
	compose_mailbox(&out, "From", (struct mailbox){.address = from});
	compose_mailbox(&out, "To", (struct mailbox){.address = to});
	compose_field(&out, SLICE("Subject"), slice_from_cstr(letter->subject));
	buf_printf(&out,
		"Message-ID: <%s@%s>\r\nDate: %s\r\nAuto-Submitted: auto-generated\r\n"
		"X-Auto-Response-Suppress: All\r\nMIME-Version: 1.0\r\n",
		id, request->context->delivery->server_name, date_text(arena, clock_realtime_us()));
	compose_text(&out, "text/plain", slice_from_cstr(letter->text));
	return (struct delivery_mail){.content = buf_as_slice(&out),
		.protocol = "account",
		.peer = "",
		.flags = QUEUE_MAY_SIGN | (slice_is_ascii(to) ? 0 : QUEUE_IS_UTF8),
		.name = slice_from_cstr(id),
		.cause = request->op.id};
}

/* With `must_be_outside`, the recipient must be on another server. That is checked again for a
 * recovery address, because its domain may have been added here since, and another person could
 * then own the address. */
static struct error *send_letter(struct admin_request *request, const struct letter *letter,
	struct slice to, bool must_be_outside)
{
	struct op *op = &request->op;
	const struct delivery_service *service = request->context->delivery;
	struct delivery_recipient recipient = {.address = to};
	struct delivery_mail mail = compose(request, letter, to);
	TRY(delivery_resolve(op, service, true, &recipient));
	if (must_be_outside && !recipient.is_relayed)
		return op_fail(
			op, ERR_INVALID, SLICE_FMT " is not on another server", SLICE_ARG(to));
	return intake_own(op, service,
		&(struct intake_request){.mail = &mail,
			.recipients = &recipient,
			.recipient_count = 1,
			.must_report = true});
}

static struct error *charge_tenant(struct admin_request *request, const struct user_info *user,
	struct slice to, struct slice *ret_refusal)
{
	struct op *op = &request->op;
	const struct delivery_service *service = request->context->delivery;
	struct delivery_recipient recipient = {.address = to};
	struct slice tenant;
	uint64_t outside = 0;
	TRY(tenant_of(op, service->accounts, user->address, &tenant));
	if (!tenant.len)
		return NULL;
	TRY(delivery_resolve(op, service, true, &recipient));
	TRY(tenant_count_outside(op, service->accounts, tenant, delivery_local_address(&recipient),
		recipient.targets, recipient.target_count, &outside));
	return sent_counter_charge_tenant(
		op, service->sent, tenant, outside, &(struct tenant_charge){0}, ret_refusal);
}

/* Counts the mail towards the daily limits of the user and of the tenant. */
static struct error *charge(
	struct admin_request *request, const struct user_info *user, struct slice to)
{
	struct op *op = &request->op;
	struct sent_counter *counter = request->context->delivery->sent;
	struct slice refusal = SLICE_NONE;
	if (!counter)
		return NULL;
	TRY(sent_counter_charge(op, counter, user->account, SENT_OWN, 1, &refusal));
	if (!refusal.len) {
		struct error *err = charge_tenant(request, user, to, &refusal);
		if (err || refusal.len)
			sent_counter_refund(op, counter, user->account, SENT_OWN, 1);
		TRY(err);
	}
	return refusal.len ? op_fail(op, ERR_LIMIT, SLICE_FMT, SLICE_ARG(refusal)) : NULL;
}

/* A reset link does not count towards the sending limits, because anyone can request such a link,
 * and could use up the limits. */
static struct error *admit_link_mail(struct admin_request *request, const struct user_info *user,
	enum link_kind kind, struct slice to)
{
	bool is_suspended;
	TRY(tenant_is_suspended(
		&request->op, request->context->accounts, user->address, &is_suspended));
	if (is_suspended)
		return op_fail(
			&request->op, ERR_DENIED, "the tenant is suspended, so no link is mailed");
	return kind == LINK_RESET ? NULL : charge(request, user, to);
}

/* The URL has the configured host, because the client chooses the request's Host header. The secret
 * is in the fragment, which a browser does not send, so no proxy logs it. */
static const char *url_of(struct admin_request *request, struct slice secret)
{
	const struct client_setup *clients = request->context->clients;
	const struct slice host =
		clients->host.len ? clients->host
				  : slice_from_cstr(request->context->delivery->server_name);
	return arena_printf(&request->op.arena, "https://" SLICE_FMT ":%u/link.html#" SLICE_FMT,
		SLICE_ARG(host), clients->ports[CLIENT_SELF_SERVICE_TLS], SLICE_ARG(secret));
}

struct error *account_mail_make_link(struct admin_request *request, const struct user_info *user,
	enum link_kind kind, struct user_link link, const char **ret_url)
{
	struct op *op = &request->op;
	struct slice secret;
	TRY(account_mail_require_links(request));
	if (link.sent_to.len)
		TRY(admit_link_mail(request, user, kind, link.sent_to));
	TRY(link_create(op, request->context->accounts, user, kind, link, &secret));
	*ret_url = link.sent_to.len ? NULL : url_of(request, secret);
	if (*ret_url)
		return NULL;

	const struct letter letter = {user, link_texts[kind].subject,
		arena_printf(&op->arena,
			"Open this link to %s " SLICE_FMT ":\r\n\r\n%s\r\n\r\n"
			"It works once, until %s.\r\n"
			"If you did not expect this mail, ignore it.\r\n",
			link_texts[kind].purpose, SLICE_ARG(user->address), url_of(request, secret),
			date_text(&op->arena, link.expires_us))};
	return send_letter(request, &letter, link.sent_to, kind != LINK_INVITATION);
}

/* The notice bypasses forwards, scripts and the quota, because an intruder may have set a forward
 * or a script, or filled the mailbox. */
static struct error *put_into_inbox(struct admin_request *request, const struct letter *letter)
{
	const struct user_info *user = letter->user;
	struct delivery_service service = *request->context->delivery;
	struct delivery_target target = {.account = user->account, .address = user->address};
	struct delivery_mail mail = compose(request, letter, user->address);
	service.filters = NULL;
	mail.ignores_quota = true;
	delivery_prepare(&mail, 1);
	return deliver_to_account(&request->op, &service, &mail,
		&(struct delivery_recipient){
			.address = user->address, .targets = &target, .target_count = 1},
		SLICE_NONE, &(struct delivery_result){0});
}

static void report_loss(struct admin_request *request, struct slice to, const struct error *err)
{
	if (!err)
		return;
	log_warn(&request->op, "account-notice-lost", FIELD_SLICE("to", to),
		FIELD_ERROR(&request->op, err));
	request->warning = "the change was made, but the notice of it could not be sent";
}

void account_mail_notify(struct admin_request *request, const struct user_info *user,
	struct slice recovery, const char *change)
{
	struct arena *arena = &request->op.arena;
	const struct letter letter = {user, change,
		arena_printf(arena,
			"%s.\r\n\r\nAccount: " SLICE_FMT "\r\nTime: %s\r\nIP address: %s\r\n\r\n"
			"If this was not you, tell your administrator at once.\r\n",
			change, SLICE_ARG(user->address), date_text(arena, clock_realtime_us()),
			request->peer.text)};
	report_loss(request, user->address, put_into_inbox(request, &letter));
	if (recovery.len)
		report_loss(request, recovery, send_letter(request, &letter, recovery, true));
}
