/* Resolves recipients, and stores a message for one of them. An address is looked up in the
 * directory first. The address may then turn out to belong to an inner server, to the operator, to
 * the old server or, for a client that may relay, to another domain. Each copy is the received
 * bytes after the recipient's own trace fields, so a large message can be stored once for all
 * recipients. The copy then goes to a maildrop, or through the user's filters into a folder. */

#include <sys/utsname.h>

#include "mta/local/deliver.h"

#include "base/ascii.h"
#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "base/metric.h"
#include "node/steps.h"
#include "format/header.h"
#include "mta/local/filing.h"
#include "mta/local/same_delivery.h"
#include "mta/envelope/smtp_envelope.h"
#include "mail/maildrop/maildrop.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/follow.h"
#include "mail/store/messages/named.h"
#include "mail/store/store.h"
#include "users/activity/mail_log.h"
#include "users/directory/operator.h"
#include "users/directory/moving/residence.h"
#include "users/directory/tenants/tenants.h"
#include "users/directory/addresses/inbound_route.h"
#include "users/directory/addresses/srs.h"

METRIC_COUNTER(delivered, "deliveries_total", "Messages delivered to a mailbox");
METRIC_COUNTER(delivered_before, "deliveries_repeated_total", "Duplicate deliveries suppressed");
METRIC_COUNTER(failed, "deliveries_failed_total",
	"Deliveries that failed or stayed uncertain, except to a full mailbox");

void delivery_prepare(struct delivery_mail *mail, size_t copies)
{
	uint64_t share_min = mail_settings.share_min_bytes;
	uint64_t many = mail_settings.share_recipients;
	bool was_stored = !uuid_is_nil(mail->stored_id);
	/* A mail that the server makes is recognised by `name`, not by a Received id. */
	mail->has_received_id =
		was_stored || (!mail->name.len && content_has_received_id(mail->content));
	if (mail->has_received_id)
		sha256_of(
			was_stored ? uuid_as_slice(&mail->stored_id) : mail->content, mail->digest);
	mail->is_shared = copies > 1 && share_min && mail->content.len >= share_min;
	mail->has_many_recipients = copies > 1 && many && copies >= many;
}

/* Is this address, whose domain is not local, for the machine itself? A stranger may write only to
 * the machine's postmaster, or send a bounce to one of its system users. */
static bool is_for_machine(const struct delivery_service *service,
	const struct delivery_recipient *recipient, bool may_relay)
{
	struct slice address = recipient->address;
	struct slice domain = slice_from(address, slice_find_char(address, '@') + 1);
	struct utsname system = {0};
	(void)uname(&system); /* fails only for a bad pointer */
	/* These names mean this machine only in mail from a trusted client. */
	const bool is_local_name =
		slice_has_word(SLICE("localhost localhost.localdomain"), domain) ||
		slice_equal_nocase(domain, slice_from_cstr(system.nodename));
	return (slice_equal_nocase(domain, slice_from_cstr(service->server_name)) ||
		       (may_relay && is_local_name)) &&
	       (recipient->has_null_sender ||
		       slice_starts_with_nocase(address, SLICE("postmaster@")) ||
		       (may_relay && slice_starts_with_nocase(address, SLICE("root@"))));
}

/* The old server is asked about at most this many targets of one recipient. It accepts or refuses
 * any further targets when the mail is relayed. */
#define ABSENT_MAX 16

static bool has_other_target(const struct delivery_recipient *recipient,
	const struct delivery_target *targets, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		size_t at = 0;
		while (at < recipient->target_count &&
			!slice_equal(recipient->targets[at].address, targets[i].address))
			at++;
		if (at == recipient->target_count)
			return true;
	}
	return false;
}

/* An address that is unknown here belongs to the old server, until that server replies "no such
 * user". The old server is asked only if a catch-all or a shorter name would then take the mail. */
static struct error *skip_absent_on_old_server(
	struct op *op, const struct delivery_service *service, struct delivery_recipient *recipient)
{
	struct slice names[ABSENT_MAX];
	size_t absent = 0, tried = 0;
	for (size_t i = 0; i < recipient->target_count && tried < ABSENT_MAX;) {
		const struct delivery_target *target = &recipient->targets[i++];
		struct delivery_target *others;
		struct slice refusal = SLICE_NONE;
		size_t count;
		if (!residence_is_placeholder(target))
			continue;
		tried++;
		names[absent] = target->address;
		TRY(residence_resolve(op, service->accounts, recipient->writer, recipient->address,
			(struct absent_names){names, absent + 1}, &others, &count));
		if (!has_other_target(recipient, others, count))
			continue;
		TRY(service->ask_old_server(op, service->prober, target->address, &refusal));
		if (slice_starts_with(refusal, SLICE("4")) && recipient->target_count == 1)
			return op_fail(
				op, ERR_UNAVAILABLE, "the old server cannot verify the recipient");
		if (!slice_starts_with(refusal, SLICE("550 5.1.1 ")))
			continue;
		recipient->targets = others;
		recipient->target_count = count;
		absent++;
		i = 0;
	}
	return NULL;
}

struct slice delivery_inbound_route(
	struct op *op, const struct delivery_service *service, const struct delivery_target *target)
{
	return target->kind == TARGET_OUTSIDE
		       ? inbound_route_of(op, service->accounts, target->address)
		       : SLICE_NONE;
}

/* Does the address itself belong to an inner server? `err` is the error of the directory lookup. An
 * address that is invalid here may be valid there, such as a list's long bounce address. */
static bool is_for_inner_server(struct op *op, const struct delivery_service *service,
	const struct delivery_recipient *recipient, const struct error *err)
{
	struct address given;
	if (!inbound_route_of(op, service->accounts, recipient->address).len)
		return false;
	if (err)
		return err->kind == ERR_DENIED ||
		       (err->kind == ERR_INVALID && ascii_all_visible(recipient->address));
	return recipient->target_count == 1 && recipient->targets->kind == TARGET_OUTSIDE &&
	       !address_normalise(op, service->accounts, recipient->address, &given) &&
	       slice_equal(given.text, recipient->targets->address);
}

static void set_own_target(struct op *op, struct delivery_recipient *recipient)
{
	recipient->targets = ARENA_NEW(&op->arena, struct delivery_target);
	*recipient->targets =
		(struct delivery_target){.address = recipient->address, .kind = TARGET_OUTSIDE};
	recipient->target_count = 1;
}

struct error *delivery_resolve(struct op *op, const struct delivery_service *service,
	bool may_relay, struct delivery_recipient *recipient)
{
	/* "postmaster" without a domain must be accepted (RFC 5321 4.5.1). */
	if (slice_equal_nocase(recipient->address, SLICE("postmaster")))
		return operator_resolve(op, service->accounts, &(struct slice){0},
			&recipient->targets, &recipient->target_count);
	struct error *err = account_resolve_from(op, service->accounts, recipient->writer,
		recipient->address, &recipient->targets, &recipient->target_count);
	if (is_for_inner_server(op, service, recipient, err)) {
		set_own_target(op, recipient);
		return NULL;
	}
	if (err && err->kind == ERR_DENIED && is_for_machine(service, recipient, may_relay))
		return operator_resolve(op, service->accounts, &recipient->address,
			&recipient->targets, &recipient->target_count);
	bool is_elsewhere = false;
	if (may_relay && service->queue && (!err || err->kind == ERR_NOT_FOUND) &&
		!srs_is_address(recipient->address))
		TRY(domain_is_elsewhere(op, service->accounts, recipient->address, &is_elsewhere));
	if (!is_elsewhere && !err && service->ask_old_server)
		return skip_absent_on_old_server(op, service, recipient);
	if (!is_elsewhere && (!err || err->kind != ERR_DENIED || !may_relay || !service->queue))
		return err;
	set_own_target(op, recipient);
	recipient->is_relayed = true;
	return NULL;
}

struct error *delivery_has_room(struct op *op, const struct delivery_service *service,
	struct account_id account, uint64_t size, bool *ret_has_room)
{
	if (!service->local_queue)
		return mailbox_has_room(op, service->store, account, size, ret_has_room);
	struct account_status facts = {0};
	OP_MODE(op, defers_takeover, true);
	struct error *err = mailbox_has_room(op, service->store, account, size, ret_has_room);
	if (!err && !*ret_has_room)
		err = account_status_get(op, service->store, account, &facts);
	if (err && (op->has_to_wait || !error_is_outage(err)))
		return err;
	/* Assume room if only a copy of the account was read: the copy may be stale, and a refusal
	 * is final. */
	if (err || facts.is_read_only)
		*ret_has_room = true;
	return NULL;
}

/* Prepends our trace fields. The received bytes follow unchanged. */
static struct slice with_trace(
	struct op *op, const struct delivery_mail *mail, const struct delivery_target *target)
{
	struct buf content = buf_in(&op->arena);
	buf_reserve(&content, mail->content.len + mail->received_by_us.len + mail->sender.len +
				      target->address.len + 64);
	buf_printf(&content, "Return-Path: <" SLICE_FMT ">\r\n", SLICE_ARG(mail->sender));
	buf_printf(&content, "Delivered-To: " SLICE_FMT "\r\n", SLICE_ARG(target->address));
	buf_append(&content, mail->received_by_us);
	buf_append(&content, mail->content);
	return buf_as_slice(&content);
}

/* Every log line carries the operation's id, which the client also gets in the reply. */
static void log_delivered(struct op *op, const struct delivery_mail *mail,
	const struct delivery_recipient *recipient, struct account_id account,
	const struct append_result *result)
{
	log_info(op, "mail-delivered", FIELD_TEXT("protocol", mail->protocol),
		FIELD_TEXT("peer", mail->peer), FIELD_SLICE("recipient", recipient->address),
		FIELD_ID("account", op, account.uuid), FIELD_U64("uid", result->uid),
		FIELD_U64("size", mail->content.len),
		FIELD_U64("repeated", result->was_done_before), FIELD_SLICE("login", mail->login));
}

/* Has the user deleted the copy that an earlier delivery stored under the same idempotency key? A
 * copy that was stored after this mail entered the queue does not count. */
static struct error *find_deleted_copy(
	struct op *op, const struct filing *filing, bool *ret_found, struct message_id *inout_copy)
{
	struct mail_store *store = filing->service->store;
	struct maildrops *drops = mail_store_maildrops(store);
	const struct account_id account = filing->target->account;
	const uint64_t queued_us = filing->mail->queued_us;
	size_t count;
	*ret_found = false;
	if (ID_IS_NIL(*inout_copy))
		TRY(mailbox_find_appended(
			op, store, account, filing->request.once_key, inout_copy));
	if (ID_IS_NIL(*inout_copy) ||
		(queued_us && uuid_made_at_us(inout_copy->uuid) / 1000 >= queued_us / 1000))
		return NULL;

	if (drops)
		return maildrop_lacks(op, drops, account, *inout_copy, ret_found);
	TRY(message_locations(
		op, store, account, *inout_copy, 1, &(struct located_message *){0}, &count));
	*ret_found = !count;
	return NULL;
}

/* A mail is stored again at most this often while its idempotency key lasts. */
#define REDELIVERIES_MAX 100

/* A mail that arrives again after its deletion is stored again, because it may have been sent on
 * purpose. The key of that delivery is derived from the deleted copy, so its retries are recognised
 * too. */
static struct error *file_or_repeat(struct op *op, struct filing filing,
	struct append_result *ret_result, struct delivery_result *ret_outcome)
{
	struct maildrops *drops = mail_store_maildrops(filing.service->store);
	for (unsigned round = 1;; round++) {
		bool is_deleted = false;
		TRY(drops ? maildrop_deliver(op, drops, &filing.request, ret_result)
			  : filing_run(op, &filing, ret_result, ret_outcome));
		struct message_id copy = ret_result->message;
		if (ret_result->was_done_before && !filing.mail->name.len)
			TRY(find_deleted_copy(op, &filing, &is_deleted, &copy));
		if (!is_deleted)
			return NULL;

		uint8_t *key = arena_alloc(&op->arena, IDEMPOTENCY_KEY_SIZE);
		sha256_of(ID_SLICE(copy), key);
		filing.request.once_key =
			round < REDELIVERIES_MAX ? slice_of(key, IDEMPOTENCY_KEY_SIZE) : SLICE_NONE;
		*ret_outcome = (struct delivery_result){0};
	}
}

static struct error *put_into_mailbox(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipient,
	struct slice once_key, struct delivery_result *ret_result)
{
	const struct delivery_target *target = recipient->targets;
	const struct smtp_envelope envelope = {.sender = mail->sender,
		.sender_parameters = mail->sender_parameters,
		.recipient = recipient->address,
		.recipient_parameters = recipient->parameters};
	struct slice content = with_trace(op, mail, target);
	const bool is_shared =
		mail->is_shared || (mail->has_many_recipients && mail->content.len &&
					   !mail_store_keeps_inline(service->store, content.len));
	if (is_shared)
		shared_content_renew(&mail->shared);
	struct append_request request = {.account = target->account,
		.content = content,
		.shared = is_shared ? &mail->shared : NULL,
		.own_length = content.len - mail->content.len,
		.smtp_envelope = smtp_envelope_encode(&op->arena, &envelope),
		.ignores_quota = mail->ignores_quota,
		.once_key = once_key};
	struct append_result result;
	*ret_result = (struct delivery_result){0};
	steps_record_detail(op, target->account.uuid, "accepted", "to be delivered",
		mail->login.len
			? slice_printf(&op->arena, "login " SLICE_FMT, SLICE_ARG(mail->login))
			: SLICE(""));
	struct maildrops *drops = mail_store_maildrops(service->store);
	const struct filing filing = {service, mail, recipient, target, request};
	struct error *err = file_or_repeat(op, filing, &result, ret_result);
	/* The error is not wrapped, so that the sender reads the script's own text. */
	if (err && err->kind == ERR_DENIED)
		return err;
	if (err) {
		metric_add(&failed, err->kind != ERR_LIMIT);
		if (err->kind == ERR_LIMIT)
			mail_log_count_full(&op->arena);
		/* The user was removed after the address was resolved. A temporary error makes the
		 * sender retry, and the address is then resolved again. */
		if (err->kind == ERR_NOT_FOUND)
			error_reclassify(err, ERR_UNAVAILABLE);
		return op_wrap(op, err, "deliver to " SLICE_FMT, SLICE_ARG(target->address));
	}
	metric_add(result.was_done_before ? &delivered_before : &delivered, 1);
	log_delivered(op, mail, recipient, target->account, &result);
	ret_result->is_retry = result.was_done_before;
	ret_result->message = drops ? (struct uuid){0} : result.message.uuid;
	return NULL;
}

/* Releases the copy of the content after each recipient, even on failure, so that memory does not
 * grow with the number of recipients. */
struct error *deliver_to_account(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipient,
	struct slice once_key, struct delivery_result *ret_result)
{
	struct arena_mark mark = arena_mark(&op->arena);
	uint64_t began_ns = clock_monotonic_ns();
	struct error *err = op_release(
		op, mark, put_into_mailbox(op, service, mail, recipient, once_key, ret_result));
	/* The deadline is meant to catch a store that hangs, so successful deliveries do not count
	 * against it. Otherwise every retry of a mail with many recipients would time out before
	 * the last recipient. */
	if (!err && op->deadline_ns)
		op->deadline_ns += clock_monotonic_ns() - began_ns;
	return err;
}

struct error *deliver_out_of_office(struct op *op, const struct delivery_service *service,
	const struct delivery_mail *mail, const struct delivery_recipient *recipient,
	struct account_id account)
{
	if (!service->filters || !service->queue)
		return NULL;
	/* The reply needs only the header. */
	struct delivery_mail header = *mail;
	struct delivery_target user = {.account = account};
	header.content = slice_range(mail->content, 0, header_length(mail->content));
	TRY(account_address(op, service->accounts, account, &user.address));
	const struct append_request request = {
		.account = account, .content = with_trace(op, &header, &user)};
	return filing_reply(op, &(struct filing){service, &header, recipient, &user, request});
}

struct error *deliver_to_legal_hold(struct op *op, const struct delivery_service *service,
	const struct delivery_mail *mail, const struct delivery_recipient *recipient,
	struct account_id account)
{
	if (mail_store_maildrops(service->store))
		return NULL;
	const struct arena_mark mark = arena_mark(&op->arena);
	const struct slice content =
		with_trace(op, mail, &(struct delivery_target){.address = recipient->address});
	return op_release(op, mark, legal_hold_keep(op, service->store, account, content));
}
