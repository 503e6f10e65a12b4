#include "mta/dispatch/refused_forward.h"

#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "format/address.h"
#include "format/compose.h"
#include "format/date.h"
#include "mail/store/store.h"
#include "mta/dispatch/send_rules.h"
#include "mta/envelope/ownership.h"
#include "mta/envelope/safeguards.h"

#define US_PER_DAY (86400 * US_PER_S)

/* Has a forward or an alias passed the mail on? Mail that is addressed to an inner server itself
 * has only been relayed. */
static bool is_passed_on(const struct queue_item *item, const struct queue_recipient *recipient)
{
	return slice_starts_with(item->group.header, SLICE("Delivered-To:")) ||
	       (slice_starts_with(item->group.header, SLICE(RELAYED_TO_FIELD)) &&
		       !slice_equal_nocase(recipient->address, recipient->original));
}

/* Returns the user whose forward or script has sent the mail, or nil. A script's mail has a
 * submitter but no login, and its local recipients have no `forwarder`. */
static struct uuid forwarder_of(const struct queue_item *item)
{
	return uuid_is_nil(item->group.forwarder) && !item->envelope.login.len
		       ? item->envelope.submitter
		       : item->group.forwarder;
}

/* A script also sends replies and notices. Only the content distinguishes a redirect from them. */
static bool is_forwarded(const struct queue_item *item, const struct queue_recipient *recipient,
	struct slice content)
{
	return is_passed_on(item, recipient) ||
	       (!uuid_is_nil(forwarder_of(item)) &&
		       slice_starts_with(content, SLICE(SIEVE_REDIRECTED_FIELD)));
}

bool forward_has_failed(const struct queue_item *item, const struct queue_recipient *recipient)
{
	return recipient->state == QUEUE_FAILED &&
	       (!uuid_is_nil(forwarder_of(item)) || is_passed_on(item, recipient));
}

struct error *failed_mail_describe(struct op *op, struct accounts *accounts,
	const struct queue_item *item, struct slice content, struct repository_mail *ret_mail)
{
	struct repository_recipient *failed = NULL;
	struct uuid sender_tenant;
	TRY(ownership_to_record(
		op, accounts, item->sender_owner, item->envelope.sender, &sender_tenant));
	*ret_mail = (struct repository_mail){.envelope = {.sender = item->envelope.sender,
						     .parameters = item->envelope.parameters,
						     .flags = item->envelope.flags,
						     .protocol = SLICE("queue"),
						     .sender_tenant = sender_tenant,
						     .arrived_us = queue_item_arrived_us(item)},
		.received_by_us = item->group.header,
		.content = content};
	for (size_t i = 0; i < item->recipient_count; i++) {
		const struct queue_recipient *one = &item->recipients[i];
		if (!one->owes_report || one->state != QUEUE_FAILED)
			continue;
		*ARENA_PUSH(&op->arena, failed, ret_mail->recipient_count) =
			queued_recipient_to_keep(one);
		ret_mail->envelope.reason = one->reply;
	}
	ret_mail->recipients = failed;
	return NULL;
}

/* Appends without running the user's script, which would redirect the mail again. */
static struct error *append_once(struct op *op, const struct delivery_service *service,
	struct append_request request, const char *name)
{
	uint8_t key[IDEMPOTENCY_KEY_SIZE];
	sha256_of(slice_from_cstr(name), key);
	request.once_key = slice_of(key, sizeof(key));
	return mailbox_append(op, service->store, &request, &(struct append_result){0});
}

static struct slice compose_notice(struct op *op, const struct delivery_service *service,
	struct slice user, const struct queue_recipient *failed)
{
	struct arena *arena = &op->arena;
	struct buf out = buf_in(arena);
	const char *from =
		arena_printf(arena, "postmaster@" SLICE_FMT, SLICE_ARG(address_domain(user)));
	compose_mailbox(&out, "From", (struct mailbox){.address = slice_from_cstr(from)});
	compose_mailbox(&out, "To", (struct mailbox){.address = user});
	buf_printf(&out, "Subject: Mail could not be forwarded\r\nMessage-ID: <%s@%s>\r\nDate: ",
		uuid_text(arena, uuid_random()), service->server_name);
	date_print_rfc5322(
		&out, (struct date){.seconds = (int64_t)(clock_realtime_us() / US_PER_S)});
	buf_append(&out, SLICE("\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n"));
	compose_text(&out, "text/plain",
		slice_printf(arena,
			"A message could not be forwarded to " SLICE_FMT ":\r\n\r\n    " SLICE_FMT
			"\r\n\r\n"
			"It was delivered to this mailbox, as is any other message that cannot\r\n"
			"be forwarded. You get this notice at most once a day.\r\n",
			SLICE_ARG(failed->address), SLICE_ARG(failed->reply)));
	return buf_as_slice(&out);
}

static struct error *append_copy(struct op *op, const struct delivery_service *service,
	const struct queue_item *item, struct slice content, bool ignores_quota)
{
	struct arena *arena = &op->arena;
	struct buf copy = buf_in(arena);
	buf_printf(&copy, "Return-Path: <" SLICE_FMT ">\r\n", SLICE_ARG(item->envelope.sender));
	buf_append(&copy, content);
	return append_once(op, service,
		(struct append_request){.account = {forwarder_of(item)},
			.path = SLICE("INBOX"),
			.content = buf_as_slice(&copy),
			.ignores_quota = ignores_quota},
		arena_printf(arena, "refused forward %s", uuid_text(arena, item->id)));
}

static struct error *keep_in_mailbox(struct op *op, const struct delivery_service *service,
	const struct queue_item *item, const struct queue_recipient *failed, struct slice content)
{
	struct arena *arena = &op->arena;
	const struct account_id account = {forwarder_of(item)};
	struct slice user;
	TRY(account_address(op, service->accounts, account, &user));
	if (!failed->forwarder_has_copy)
		TRY(append_copy(op, service, item, content, false));

	/* A script may have redirected to another tenant's alias. The user must not see that
	 * alias's targets or their replies. */
	struct queue_recipient shown = *failed;
	if (uuid_equal(account.uuid, item->envelope.submitter) && !item->envelope.login.len &&
		!slice_equal_nocase(failed->address, failed->original)) {
		shown.address = failed->original;
		shown.reply = SLICE("An address that it leads to has refused the message.");
	}
	return append_once(op, service,
		(struct append_request){.account = account,
			.path = SLICE("INBOX"),
			.content = compose_notice(op, service, user, &shown),
			.ignores_quota = true},
		arena_printf(arena, "forward notice %llu",
			(unsigned long long)(clock_realtime_us() / US_PER_DAY)));
}

struct error *refused_forward_keep(struct op *op, const struct delivery_service *service,
	const struct queue_item *item, struct slice content)
{
	const struct queue_recipient *failed = NULL;
	for (size_t i = 0; i < item->recipient_count; i++)
		if (item->recipients[i].owes_report &&
			forward_has_failed(item, &item->recipients[i]) &&
			is_forwarded(item, &item->recipients[i], content))
			failed = &item->recipients[i];
	if (!failed || !content.len)
		return NULL;

	if (!uuid_is_nil(forwarder_of(item)) && !mail_store_maildrops(service->store)) {
		struct error *err = keep_in_mailbox(op, service, item, failed, content);
		if (!err || error_is_temporary(err))
			return err;
		log_warn(op, "forward-not-kept", FIELD_ID("mail", op, item->id),
			FIELD_ERROR(op, err));
	}

	/* Mail that cannot be returned goes to the repository `undeliverable` instead, which has a
	 * limit. */
	if (!item->envelope.sender.len || !mail_may_be_answered(item->envelope.flags))
		return NULL;
	struct repository_mail mail;
	TRY(failed_mail_describe(op, service->accounts, item, content, &mail));

	/* The mail is stored for the alias or the forwarding address, and without our header
	 * fields. A release passes the mail through that address again, which adds the fields. */
	const bool is_users =
		!uuid_is_nil(forwarder_of(item)) &&
		(!item->group.forwarder_address.len ||
			slice_equal(item->group.forwarder_address,
				item->group.via.len ? item->group.via : failed->original));
	struct repository_recipient *kept =
		ARENA_ARRAY(&op->arena, struct repository_recipient, mail.recipient_count);
	for (size_t i = 0; i < mail.recipient_count; i++) {
		kept[i] = mail.recipients[i];
		kept[i].user_at_us = is_users ? item->envelope.accepted_us : 0;
		kept[i].original = item->group.via.len ? item->group.via : failed->original;
		kept[i].tenant =
			item->group.via.len ? item->group.owner_tenant.id : failed->original_tenant;
	}
	mail.recipients = kept;
	mail.received_by_us = SLICE_NONE;
	return repository_store(op, service->store, SLICE(REPOSITORY_FORWARDS), &mail, NULL);
}

struct error *deleted_forward_keep(struct op *op, const struct delivery_service *service,
	const struct queue_item *item, struct slice content)
{
	if (!is_forwarded(item, item->recipients, content) ||
		item->recipients->forwarder_has_copy || mail_store_maildrops(service->store))
		return NULL;
	struct error *err = append_copy(op, service, item, content, true);
	if (!err || error_is_temporary(err))
		return err;
	log_warn(op, "forward-not-kept", FIELD_ID("mail", op, item->id), FIELD_ERROR(op, err));
	return NULL;
}
