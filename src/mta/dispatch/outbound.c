/* The queue decides when mail is attempted, and calls back into this file for the attempt itself. A
 * local group is delivered to mailboxes, or relayed to the old server for users who still live
 * there. Any other group passes the send rules, is signed if it may be, and goes to the SMTP
 * transport. Each outcome is recorded on its recipient. A failure that cannot be reported to the
 * sender is offered to the repository of undeliverable mail instead. */

#include "mta/dispatch/outbound.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/log.h"
#include "format/header.h"
#include "mta/intake/dsn_request.h"
#include "mta/intake/inner_server.h"
#include "mta/intake/intake.h"
#include "mta/intake/long_lines.h"
#include "mta/intake/outbox.h"
#include "mta/intake/own_mail.h"
#include "mta/intake/submission_checks.h"
#include "users/activity/mail_log.h"
#include "users/directory/operator.h"
#include "users/directory/addresses/inbound_route.h"
#include "users/directory/addresses/targets.h"
#include "users/directory/moving/old_server.h"
#include "users/directory/moving/residence.h"
#include "storage/engine/sites.h"
#include "mail/store/follow.h"
#include "mta/dispatch/dsn.h"
#include "mta/dispatch/probe.h"
#include "mta/dispatch/refused_forward.h"
#include "mta/dispatch/results.h"
#include "mta/dispatch/send_rules.h"
#include "mta/envelope/safeguards.h"
#include "mta/limits/brake.h"
#include "mta/limits/suspicion.h"
#include "mta/queue/manage.h"
#include "mta/queue/steps.h"
#include "mta/queue/workers.h"
#include "mta/repository/undeliverable.h"
#include "mta/tracking/records.h"
#include "mta/transport/transport.h"
#include "wire/dns/resolver.h"
#include "users/directory/tenants/tenants.h"
#include "mta/envelope/ownership.h"

#define STORE_DEADLINE_NS (60 * NS_PER_S)
#define RELEASE_PAGE 1000

struct outbound {
	struct outbound_options options;
	struct delivery_service delivery;
	struct transport *transport;
	struct prober *prober;
	struct queue_workers *workers;
};

/* Defers the recipient after an error. The sender may read the reply, so the error's text goes only
 * to the log. */
static void defer_after(struct op *op, const struct queue_item *item,
	struct queue_recipient *recipient, const struct error *err)
{
	log_warn(op, "queue-attempt-failed", FIELD_ID("mail", op, item->id),
		FIELD_SLICE("recipient", recipient->address), FIELD_ERROR(op, err));
	queue_set_result(recipient, QUEUE_PENDING, "4.3.0",
		arena_printf(&op->arena, "Temporary failure in the mail store (%s)",
			uuid_text(&op->arena, op->id)));
}

/* ---- Local mailboxes ---- */

/* Has the delivery failed because the account's home is unreachable, or still being replaced? */
static bool is_home_away(
	struct op *op, struct mail_store *store, struct account_id account, const struct error *err)
{
	struct engine *engine = mail_store_engine(store);
	struct account_status facts;
	if (!sites_are_several(engine->sites) || !error_is_temporary(err))
		return false;
	OP_MODE(op, defers_takeover, true);
	const struct error *unread = account_status_get(op, store, account, &facts);
	if (!unread)
		return facts.is_read_only;
	/* The read failed, so this data centre has no copy of the account. */
	return error_is_outage(unread) &&
	       (sites_are_cut(engine->sites) || !sites_are_settled(engine->sites));
}

/* The queue logs the other results. */
static void log_filed(struct op *op, const struct queue_item *item,
	const struct delivery_mail *mail, const struct queue_recipient *recipient,
	struct account_id account, const struct delivery_result *result)
{
	static const enum mail_outcome outcomes[] = {[DELIVERY_STORED] = MAIL_FILED,
		[DELIVERY_REDIRECTED] = MAIL_REDIRECTED,
		[DELIVERY_DISCARDED] = MAIL_DISCARDED};
	bool is_discarded = result->kind == DELIVERY_DISCARDED;
	if (!mail_log_is_on() || result->is_retry)
		return;
	struct mail_event event = {.outcome = (uint8_t)outcomes[result->kind],
		.mail = item->id,
		.sender = mail->sender,
		.recipient = recipient->original,
		.target = recipient->address,
		.account = account.uuid,
		.message = result->message,
		.user = mail->login,
		.tenants = queue_item_tenants(item, recipient),
		.place = slice_from_cstr(is_discarded ? result->script : result->folders),
		.reason = is_discarded ? SLICE("the user's Sieve script") : SLICE_NONE};
	if (event.outcome == MAIL_FILED && mail->flags & QUEUE_IS_JUNK)
		event.outcome = MAIL_FILED_AS_JUNK;
	mail_event_describe(&op->arena, mail->content, &event);
	mail_log_add(&op->arena, event);
}

static void deliver_locally(struct op *op, struct outbound *outbound, const struct queue_item *item,
	struct delivery_mail *mail, struct queue_recipient *recipient, struct account_id account)
{
	struct delivery_target target = {.account = account, .address = recipient->address};
	const struct delivery_recipient as_given = {.address = recipient->original,
		.parameters = recipient->parameters,
		.targets = &target,
		.target_count = 1,
		.folder = recipient->folder,
		.flags = recipient->flags};
	struct slice address;
	struct delivery_result result;
	op->deadline_ns = clock_monotonic_ns() + STORE_DEADLINE_NS;
	struct error *err = deliver_to_account(
		op, &outbound->delivery, mail, &as_given, recipient->once_key, &result);
	struct error *lookup =
		err ? account_address(op, outbound->options.accounts, target.account, &address)
		    : NULL;
	bool is_away = is_home_away(op, outbound->options.store, target.account, err);
	bool is_unknown = lookup && lookup->kind == ERR_NOT_FOUND;
	bool may_fail = !outbound->options.is_local_only;
	op->deadline_ns = 0;
	if (!err)
		log_filed(op, item, mail, recipient, account, &result);
	if (!err)
		queue_set_result(recipient, QUEUE_DELIVERED, "2.0.0", "Delivered to the mailbox");
	else if (is_unknown && may_fail)
		queue_set_result(recipient, QUEUE_FAILED, "5.1.1", "Unknown recipient");
	else if (is_unknown)
		queue_set_result(
			recipient, QUEUE_PENDING, QUEUE_STATUS_UNKNOWN, "Unknown recipient");
	else if (is_away)
		queue_set_result(recipient, QUEUE_PENDING, QUEUE_STATUS_HOME_AWAY,
			"The mailbox's data centre is unreachable");
	else if (err->kind == ERR_DENIED && may_fail)
		queue_set_result(recipient, QUEUE_FAILED, "5.7.1", err->message);
	else if (err->kind == ERR_LIMIT && item->envelope.sender.len && may_fail)
		queue_set_result(recipient, QUEUE_FAILED, "5.2.2", "Mailbox full");
	else if (err->kind == ERR_LIMIT) /* a report cannot bounce, so it waits for room */
		queue_set_result(recipient, QUEUE_PENDING, QUEUE_STATUS_FULL, "Mailbox full");
	else
		defer_after(op, item, recipient, err);
}

/* ---- Other servers ---- */

static struct queue_route route(struct op *op, void *context, struct slice sender,
	struct slice recipient, struct slice name)
{
	struct outbound *outbound = context;
	struct transport_route found =
		transport_route(op, outbound->transport, sender, recipient, name);
	return (struct queue_route){found.destination, found.concurrency, found.mails_per_minute};
}

/* Signs the mail with DKIM. Mail that is not forwarded and has no submitter comes from a trusted
 * network or from the server itself, and dkim_signer_sign_for_network() chooses its key. */
static struct error *sign(struct op *op, struct outbound *outbound, const struct queue_item *item,
	struct slice content, struct slice *ret_fields)
{
	const bool is_forward = item->group.via.len || item->group.header.len ||
				!slice_equal(item->group.sender, item->envelope.sender);
	if (is_forward || !uuid_is_nil(item->envelope.submitter))
		return dkim_signer_sign(op, outbound->options.signer, content, ret_fields);
	return dkim_signer_sign_for_network(op, outbound->options.signer,
		outbound->options.accounts, item->envelope.sender, content, ret_fields);
}

/* Mail from strangers is never signed, whatever its From field says. Neither is mail whose sender's
 * domain has changed hands while it waited, because the keys are the next owner's. */
static struct error *make_header(struct op *op, struct outbound *outbound,
	const struct queue_item *item, const struct send_batch *batch, struct slice *ret_header)
{
	struct buf header = buf_in(&op->arena);
	struct slice signatures = SLICE_NONE;
	if (item->envelope.flags & QUEUE_MAY_SIGN && !item->sender_owner.has_changed &&
		transport_route(op, outbound->transport, queue_item_origin(item),
			batch->recipients[0]->address, batch->route)
			.signs)
		TRY(sign(op, outbound, item, batch->content, &signatures));
	buf_append(&header, item->group.header);
	buf_append(&header, signatures);
	*ret_header = buf_as_slice(&header);
	return NULL;
}

/* After rewriting, ORCPT tells later servers which address the sender used (RFC 3461 5.2.7). */
static struct slice orcpt_of(struct arena *arena, const struct queue_recipient *recipient)
{
	struct slice given = smtp_parameter_value(recipient->parameters, SLICE("ORCPT"));
	struct buf out = buf_in(arena);
	if (given.len || slice_equal(recipient->address, recipient->original))
		return given;
	if (!slice_is_ascii(recipient->original) ||
		slice_find_char(recipient->original, 0x7f) < recipient->original.len)
		return SLICE_NONE;
	buf_append(&out, SLICE("rfc822;"));
	xtext_encode(&out, recipient->original);
	return buf_as_slice(&out);
}

static void take_result(struct arena *arena, struct queue_recipient *recipient,
	const struct transport_recipient *result)
{
	static const enum queue_state states[] = {[TRANSPORT_DEFERRED] = QUEUE_PENDING,
		[TRANSPORT_DELIVERED] = QUEUE_DELIVERED,
		[TRANSPORT_FAILED] = QUEUE_FAILED};
	recipient->state = states[result->outcome];
	recipient->status = arena_dup(arena, slice_from_cstr(result->status));
	recipient->reply = result->reply;
	recipient->peer = result->peer;
	recipient->is_peer_reply = result->is_peer_reply;
	recipient->peer_takes_dsn = result->peer_takes_dsn;
	if (result->may_have_arrived)
		recipient->doubt = DOUBT_LOST_REPLY;
}

static struct slice notify_of(
	const struct queue_envelope *envelope, const struct queue_recipient *recipient)
{
	return mail_may_be_answered(envelope->flags)
		       ? smtp_parameter_value(recipient->parameters, SLICE("NOTIFY"))
		       : SLICE("NEVER");
}

/* Starts an attempt from the envelope. The caller adds the content and the recipients. */
static struct transport_attempt attempt_of(const struct queue_item *item)
{
	const struct queue_envelope *envelope = &item->envelope;
	return (struct transport_attempt){.sender = item->group.sender,
		.origin = queue_item_origin(item),
		.ret = smtp_parameter_value(envelope->parameters, SLICE("RET")),
		.envid = smtp_parameter_value(envelope->parameters, SLICE("ENVID")),
		.is_utf8 = envelope->flags & QUEUE_IS_UTF8,
		.is_binary = envelope->flags & QUEUE_IS_BINARY,
		.requires_tls = envelope->flags & QUEUE_REQUIRES_TLS,
		.priority = envelope->priority - QUEUE_PRIORITY_NORMAL,
		.is_retry = item->group.attempts > 1};
}

/* The MX of the recipient's domain has led back to this server. If the domain is one of ours that
 * is marked as hosted elsewhere, the mail is taken in like mail from outside. */
static struct error *take_back(struct op *op, struct outbound *outbound,
	const struct queue_item *item, struct slice content, struct queue_recipient *recipient)
{
	const struct queue_envelope *envelope = &item->envelope;
	struct delivery_recipient local = {.address = recipient->address,
		.parameters = recipient->parameters,
		.writer = {uuid_is_nil(envelope->submitter) ? WRITER_STRANGER : WRITER_USER,
			{envelope->submitter}}};
	struct error *err = delivery_resolve(op, &outbound->delivery, false, &local);
	if (err && err->kind == ERR_NOT_FOUND)
		queue_set_result(recipient, QUEUE_FAILED, "5.1.1", "Unknown recipient");
	if (err)
		return error_is_temporary(err) ? err : NULL;

	struct delivery_mail mail = {.sender = envelope->sender,
		.sender_owner = item->sender_owner,
		.sender_parameters = envelope->parameters,
		.received_by_us = item->group.header,
		.content = content,
		.protocol = "queue",
		.peer = "",
		.flags = envelope->flags,
		.spam_level = envelope->spam_level,
		.virus_level = envelope->virus_level,
		.login = envelope->login,
		.name = uuid_as_slice(&item->id),
		.cause = item->id};
	const struct intake_request request = {
		.mail = &mail, .recipients = &local, .recipient_count = 1, .must_report = true};
	const struct intake_reply *reply = intake(op, &outbound->delivery, &request).replies;
	TRY(reply->err);
	if (reply->refusal.len)
		return op_fail(op, ERR_UNAVAILABLE, SLICE_FMT, SLICE_ARG(reply->refusal));
	queue_set_result(recipient, QUEUE_DELIVERED, "2.0.0", "The domain's MX is this server");
	recipient->peer_takes_dsn = true;
	return NULL;
}

/* Repairs overlong lines in mail for an inner server, which might refuse what we have accepted.
 * Other mail is not changed, so that its signature stays valid. */
static struct slice content_for(struct op *op, struct outbound *outbound,
	const struct queue_item *item, const struct send_batch *batch)
{
	if (item->envelope.flags & QUEUE_IS_BINARY ||
		!transport_route(op, outbound->transport, queue_item_origin(item),
			batch->recipients[0]->address, batch->route)
			 .is_inbound)
		return batch->content;
	return long_lines_repair(
		&op->arena, submission_fix_line_ends(&op->arena, batch->content, false));
}

/* Counts a final result for the brake. The targets of a forward, a script or a group do not count,
 * because the user did not choose them. */
static void count_for_brake(struct op *op, struct outbound *outbound, const struct queue_item *item,
	const struct queue_recipient *recipient)
{
	if (!item->envelope.login.len || item->group.via.len || recipient->state == QUEUE_PENDING ||
		!slice_equal_nocase(recipient->address, recipient->original))
		return;
	op->deadline_ns = clock_monotonic_ns() + STORE_DEADLINE_NS;
	suspicion_count_result(op, outbound->options.accounts,
		(struct account_id){item->envelope.submitter}, recipient->address,
		slice_has_word(SLICE("5.1.1 5.1.2 5.1.10 5.2.1"), recipient->status));
	op->deadline_ns = 0;
}

static void send_remote(
	struct op *op, void *context, struct queue_attempt *attempt, const struct send_batch *batch)
{
	struct outbound *outbound = context;
	struct queue_item *item = attempt->item;
	struct transport_attempt sending = attempt_of(item);
	sending.route = batch->route;
	sending.content = content_for(op, outbound, item, batch);
	sending.recipients = ARENA_ARRAY(&op->arena, struct transport_recipient, batch->count);
	sending.recipient_count = batch->count;
	sending.may_finish = attempt->may_finish;
	sending.may_connect = attempt->may_connect;
	sending.context = attempt->context;
	struct error *err = make_header(op, outbound, item, batch, &sending.added_header);
	for (size_t i = 0; i < batch->count; i++) {
		struct queue_recipient *recipient = batch->recipients[i];
		if (err)
			defer_after(op, item, recipient, err);
		sending.recipients[i] = (struct transport_recipient){.address = recipient->address,
			.notify = notify_of(&item->envelope, recipient),
			.orcpt = orcpt_of(&op->arena, recipient)};
	}
	if (err)
		return;
	transport_send(op, outbound->transport, &sending);
	for (size_t i = 0; i < batch->count; i++) {
		struct queue_recipient *recipient = batch->recipients[i];
		take_result(&op->arena, recipient, &sending.recipients[i]);
		count_for_brake(op, outbound, item, recipient);
		if (recipient->is_peer_reply || !slice_equal(recipient->status, SLICE("5.4.6")))
			continue;
		op->deadline_ns = clock_monotonic_ns() + STORE_DEADLINE_NS;
		err = take_back(op, outbound, item, batch->content, recipient);
		op->deadline_ns = 0;
		if (err)
			defer_after(op, item, recipient, err);
	}
	/* A route that the send stage has chosen says nothing about the group's destination. */
	if (slice_equal(batch->route, item->group.route)) {
		attempt->is_destination_down |= sending.is_destination_down;
		attempt->is_throttled |= sending.is_throttled;
	}
	attempt->tls = sending.tls;
}

/* ---- Users who live on the old server ---- */

/* Returns an X-Spam-Flag field for junk, because SMTP has no other way to carry the verdict.
 * Filters read only the first field of that name. */
static const char *junk_field(const struct queue_envelope *envelope, struct slice content)
{
	struct slice header = slice_range(content, 0, header_length(content));
	struct header_field field;
	bool is_found = false;
	if (!(envelope->flags & QUEUE_IS_JUNK))
		return "";
	while (!is_found && header_next(&header, &field))
		is_found = slice_equal_nocase(field.name, SLICE("X-Spam-Flag"));
	return is_found && slice_equal_nocase(slice_trim(field.value), SLICE("YES"))
		       ? ""
		       : "X-Spam-Flag: YES\r\n";
}

/* The old server already has the mail, so a failure here is only logged. An error would have the
 * mail relayed again. */
static void note_relayed(struct op *op, struct outbound *outbound, struct slice address)
{
	op->deadline_ns = clock_monotonic_ns() + STORE_DEADLINE_NS;
	struct error *err = residence_note_relayed(op, outbound->options.accounts, address);
	op->deadline_ns = 0;
	if (err)
		log_warn(op, "move-address-not-noted", FIELD_SLICE("recipient", address),
			FIELD_ERROR(op, err));
}

static void relay_to_old_server(struct op *op, struct outbound *outbound,
	const struct queue_item *item, struct slice content, struct queue_recipient *recipient)
{
	const struct queue_envelope *envelope = &item->envelope;
	struct address given;
	bool has_detail =
		!address_normalise(op, outbound->options.accounts, recipient->original, &given) &&
		given.detail.len && slice_equal(given.text, recipient->address);
	struct transport_recipient to = {
		.address = has_detail ? recipient->original : recipient->address,
		.notify = notify_of(envelope, recipient),
		.orcpt = orcpt_of(&op->arena, recipient)};
	struct transport_attempt sending = attempt_of(item);
	sending.sender = envelope->sender;
	sending.route = SLICE(OLD_SERVER_ROUTE);
	sending.added_header = slice_printf(&op->arena, RELAYED_TO_FIELD ": " SLICE_FMT "\r\n%s%s",
		SLICE_ARG(recipient->address),
		inner_server_stranger_field(
			op, envelope->flags, envelope->login_tenant.name.len, content),
		junk_field(envelope, content));
	sending.content = content;
	sending.recipients = &to;
	sending.recipient_count = 1;
	transport_send(op, outbound->transport, &sending);
	take_result(&op->arena, recipient, &to);
	if (recipient->state != QUEUE_DELIVERED || !mail_log_is_on())
		return;
	struct mail_event event = {.outcome = MAIL_SENT,
		.mail = item->id,
		.sender = envelope->sender,
		.recipient = recipient->original,
		.target = recipient->address,
		.account = recipient->account,
		.user = envelope->login,
		.tenants = queue_item_tenants(item, recipient),
		.place = recipient->peer,
		.reason = recipient->reply};
	mail_event_describe(&op->arena, content, &event);
	mail_log_add(&op->arena, event);
}

/* Each attempt looks up which server has the user, because a move may switch the user while the
 * mail is queued. */
static void deliver_or_relay(struct op *op, struct outbound *outbound,
	const struct queue_item *item, struct delivery_mail *mail,
	struct queue_recipient *recipient)
{
	struct residence user = {0};
	op->deadline_ns = clock_monotonic_ns() + STORE_DEADLINE_NS;
	struct error *err = old_server_is_set() ? residence_get(op, outbound->options.accounts,
							  recipient->address, &user)
						: NULL;
	bool was_unknown =
		uuid_equal(recipient->account, residence_placeholder(recipient->address).uuid);
	/* If the recipient had no account, only the address identifies the mail's owner. */
	const bool has_changed = was_unknown && recipient->owner.has_changed;
	op->deadline_ns = 0;
	if (err)
		defer_after(op, item, recipient, err);
	else if (has_changed) /* fails as an unknown recipient */
		deliver_locally(op, outbound, item, mail, recipient,
			(struct account_id){recipient->account});
	else if (user.state == LIVES_AWAY)
		relay_to_old_server(op, outbound, item, mail->content, recipient);
	else if (user.state == LIVES_HELD)
		queue_set_result(recipient, QUEUE_PENDING, "4.2.1", "The mailbox is being moved");
	else
		deliver_locally(op, outbound, item, mail, recipient,
			was_unknown && user.has_user ? user.account
						     : (struct account_id){recipient->account});
	if (user.state == LIVES_AWAY && !user.has_user && recipient->state == QUEUE_DELIVERED)
		note_relayed(op, outbound, user.address);
}

static struct error *release_held(struct op *op, void *queue, struct slice address)
{
	struct queue_page page = {.limit = RELEASE_PAGE};
	uint64_t count;
	do {
		page.after = page.next;
		TRY(queue_change(op, queue, QUEUE_FLUSH,
			&(struct queue_filter){.recipient = address}, &page, &count));
	} while (page.next.len);
	return NULL;
}

/* ---- Groups ---- */

static struct error *find_owners(struct op *op, void *context, struct queue_item *item)
{
	struct accounts *accounts = ((struct outbound *)context)->options.accounts;
	const struct queue_envelope *envelope = &item->envelope;
	op->deadline_ns = clock_monotonic_ns() + STORE_DEADLINE_NS;
	struct error *err = ownership_decide(op, accounts, envelope->sender_tenant,
		envelope->accepted_us, envelope->sender, &item->sender_owner);
	for (size_t i = 0; i < item->recipient_count && !err; i++) {
		struct queue_recipient *one = &item->recipients[i];
		err = ownership_decide(op, accounts, one->tenant, envelope->accepted_us,
			one->address, &one->owner);
	}
	op->deadline_ns = 0;
	return err;
}

static void send_local(struct op *op, struct outbound *outbound, struct queue_attempt *attempt)
{
	struct queue_item *item = attempt->item;
	struct delivery_mail mail = {.sender = item->envelope.sender,
		.sender_owner = item->sender_owner,
		.sender_parameters = item->envelope.parameters,
		.content = attempt->content,
		.flags = item->envelope.flags,
		.spam_level = item->envelope.spam_level,
		.virus_level = item->envelope.virus_level,
		.login = item->envelope.login,
		.cannot_be_refused = outbound->options.is_local_only,
		.queued_us = item->envelope.accepted_us,
		.arrived_us = item->envelope.arrived_us,
		.protocol = "queue",
		.peer = ""};
	delivery_prepare(&mail, item->recipient_count);
	for (size_t i = 0; i < item->recipient_count; i++)
		if (item->recipients[i].state == QUEUE_PENDING)
			deliver_or_relay(op, outbound, item, &mail, &item->recipients[i]);
}

static void send_group(struct op *op, void *context, struct queue_attempt *attempt)
{
	struct outbound *outbound = context;
	if (queue_item_is_local(attempt->item))
		send_local(op, outbound, attempt);
	else
		send_by_rules(op, outbound->options.rules, outbound->options.store,
			outbound->options.accounts, attempt, send_remote, outbound);
}

/* Must the group wait because `tenant` is suspended? A suspended tenant's mail still reaches the
 * tenant's own mailboxes. */
static struct error *is_held_for(struct op *op, struct accounts *accounts,
	const struct queue_item *item, struct tenant_ref tenant, struct slice address, bool *ret_is)
{
	bool leaves = !queue_item_is_local(item);
	for (size_t i = 0; address.len && !leaves && i < item->recipient_count; i++) {
		const struct queue_recipient *recipient = &item->recipients[i];
		if (uuid_is_nil(tenant.id))
			TRY(tenants_differ(op, accounts, address, recipient->address, &leaves));
		else
			leaves = !uuid_equal(tenant.id, recipient->tenant);
	}
	*ret_is = false;
	return leaves ? tenant_ref_is_suspended(op, accounts, tenant, address, ret_is) : NULL;
}

static struct error *is_braked(
	struct op *op, struct accounts *accounts, const struct queue_item *item, bool *ret_is)
{
	struct sending_brake brake = {0};
	if (item->envelope.login.len && !queue_item_is_local(item))
		TRY(brake_get(op, accounts, (struct account_id){item->envelope.submitter}, &brake));
	*ret_is = brake_holds(&brake);
	return NULL;
}

static struct error *check_suspended(
	struct op *op, void *context, const struct queue_item *item, bool *ret_is_suspended)
{
	struct accounts *accounts = ((struct outbound *)context)->options.accounts;
	const struct slice owner = queue_item_owner(item);
	op->deadline_ns = clock_monotonic_ns() + STORE_DEADLINE_NS;
	struct error *err =
		is_held_for(op, accounts, item, item->group.owner_tenant, owner, ret_is_suspended);
	if (!err && !*ret_is_suspended && !slice_equal(owner, item->envelope.login))
		err = is_held_for(op, accounts, item, item->envelope.login_tenant,
			item->envelope.login, ret_is_suspended);
	if (!err && !*ret_is_suspended)
		err = is_braked(op, accounts, item, ret_is_suspended);
	op->deadline_ns = 0;
	return err;
}

/* ---- Reports ---- */

static bool sender_wants_report(
	const struct queue_item *item, const struct queue_recipient *recipient)
{
	return dsn_is_wanted(item->envelope.sender, recipient) &&
	       (recipient->state == QUEUE_FAILED || mail_may_be_answered(item->envelope.flags));
}

/* A failed forward always counts as needing a report, even if the sender wants none, because the
 * report step also stores a copy of the refused mail. */
static bool wants_report(const struct queue_item *item, const struct queue_recipient *recipient)
{
	return sender_wants_report(item, recipient) || forward_has_failed(item, recipient);
}

/* Returns a stable name, so that a local sender gets one copy of a report that is made again after
 * a crash. */
static struct slice report_name(struct arena *arena, const struct queue_item *item)
{
	struct buf name = buf_in(arena);
	buf_append(&name, uuid_as_slice(&item->id));
	buf_u32(&name, item->number);
	for (size_t i = 0; i < item->recipient_count; i++)
		buf_u8(&name, item->recipients[i].owes_report ? 1 + item->recipients[i].state : 0);
	return buf_as_slice(&name);
}

/* Keeps failed mail that cannot be returned to its sender, so that an administrator can see it. */
static struct error *keep_unreturnable(struct op *op, struct outbound *outbound,
	const struct queue_item *item, struct slice content)
{
	struct repository_mail mail;
	bool is_kept = false;
	TRY(failed_mail_describe(op, outbound->options.accounts, item, content, &mail));
	if (content.len && mail.recipient_count)
		TRY(repository_keep_undeliverable(op, outbound->options.store, &mail, &is_kept));
	for (size_t i = 0; i < item->recipient_count; i++)
		if (item->recipients[i].owes_report && item->recipients[i].state == QUEUE_FAILED)
			log_warn(op, "queue-unreturnable", FIELD_ID("mail", op, item->id),
				FIELD_SLICE("recipient", item->recipients[i].address),
				FIELD_SLICE("reply", item->recipients[i].reply),
				FIELD_U64("kept", is_kept));
	return NULL;
}

/* Resolves the address that a report goes to. ERR_NOT_FOUND means that neither this server nor an
 * inner server has that address. */
static struct error *find_sender(
	struct op *op, struct outbound *outbound, struct delivery_recipient *sender)
{
	struct slice refusal;
	TRY(delivery_resolve(op, &outbound->delivery, true, sender));
	if (sender->target_count != 1 ||
		!delivery_inbound_route(op, &outbound->delivery, sender->targets).len)
		return NULL;

	/* If the inner server does not answer, the report waits for it in the queue. */
	struct error *err =
		prober_ask_inner(op, outbound->prober, sender->targets->address, &refusal);
	return err && err->kind == ERR_NOT_FOUND ? err : NULL;
}

/* An application or a system user, such as PHP's, may send with an address that does not exist. The
 * report then goes to the application's login, or else to the operator. */
static struct error *resolve_sender(struct op *op, struct outbound *outbound,
	const struct queue_envelope *envelope, struct delivery_recipient *sender)
{
	struct accounts *accounts = outbound->options.accounts;
	struct error *err =
		envelope->flags & QUEUE_MAY_SIGN ? find_sender(op, outbound, sender) : NULL;
	if (error_is_temporary(err))
		return err;

	if (err && err->kind == ERR_NOT_FOUND && uuid_is_nil(envelope->submitter)) {
		err = operator_resolve(
			op, accounts, &sender->address, &sender->targets, &sender->target_count);
		if (!err)
			return NULL;
	} else if (err && err->kind == ERR_NOT_FOUND) {
		struct slice login;
		err = account_address(
			op, accounts, (struct account_id){envelope->submitter}, &login);
		sender->address = err ? sender->address : login;
	}
	return error_is_temporary(err) ? err : intake_resolve_own(op, &outbound->delivery, sender);
}

static struct error *report_to_sender(struct op *op, struct outbound *outbound,
	const struct queue_item *item, struct slice content)
{
	struct delivery_recipient sender = {
		.address = item->envelope.sender, .has_null_sender = true};
	struct slice domain;
	if (item->sender_owner.has_changed || !sender.address.len ||
		!mail_may_be_answered(item->envelope.flags))
		return keep_unreturnable(op, outbound, item, content);
	TRY(resolve_sender(op, outbound, &item->envelope, &sender));
	TRY(own_mail_domain(
		op, &outbound->delivery, item->recipients->original, item->group.sender, &domain));
	struct dsn dsn =
		dsn_compose(&op->arena, item, content, outbound->options.server_name, domain);
	struct delivery_mail mail = {.content = dsn.content,
		.flags = QUEUE_MAY_SIGN | (dsn.is_utf8 ? QUEUE_IS_UTF8 : 0) |
			 (item->envelope.flags & QUEUE_REQUIRES_TLS),
		.name = report_name(&op->arena, item),
		.cause = item->id};
	const struct intake_request request = {
		.mail = &mail, .recipients = &sender, .recipient_count = 1, .must_report = true};
	return intake_own(op, &outbound->delivery, &request);
}

static struct error *report(
	struct op *op, void *context, const struct queue_item *item, struct slice content)
{
	struct outbound *outbound = context;
	TRY(refused_forward_keep(op, &outbound->delivery, item, content));

	struct queue_item wanted = *item;
	bool has_any = false;
	wanted.recipients = ARENA_ARRAY(&op->arena, struct queue_recipient, item->recipient_count);
	for (size_t i = 0; i < item->recipient_count; i++) {
		struct queue_recipient *one = &wanted.recipients[i];
		*one = item->recipients[i];
		if (forward_has_failed(item, one) && !sender_wants_report(item, one))
			one->owes_report = false;
		has_any |= one->owes_report;
	}
	return has_any ? report_to_sender(op, outbound, &wanted, content) : NULL;
}

static struct error *keep_forward(
	struct op *op, void *context, const struct queue_item *item, struct slice content)
{
	return deleted_forward_keep(op, &((struct outbound *)context)->delivery, item, content);
}

/* ---- Results for rules and subscribers ---- */

static unsigned debts_for(void *context, const struct queue_recipient *recipient)
{
	const struct outbound_options *options = &((struct outbound *)context)->options;
	const bool tells[] = {[RESULT_RELAYED] = options->tells_relayed,
		[RESULT_DELAYED] = options->tells_delayed,
		[RESULT_BOUNCED] = options->tells_bounced};
	enum rule_outcome outcome;
	if (!result_outcome(recipient, &outcome))
		return 0;
	return (rules_exist(options->rules, STAGE_RESULT) ? PENDING_RULES : 0) |
	       (tells[outcome] ? PENDING_EVENT : 0);
}

static struct error *settle(struct op *op, void *context, struct queue_item *item,
	enum queue_pending_work debt, struct slice content)
{
	struct outbound *outbound = context;
	return debt == PENDING_EVENT ? results_publish(op, &outbound->delivery, item, content)
				     : results_apply_rules(op, &outbound->delivery,
					       outbound->options.rules, item, content);
}

/* ---- Submissions ---- */

static struct error *check_cancelled(struct op *op, void *context, const struct queue_item *item,
	bool is_due, bool *ret_is_cancelled)
{
	struct outbound *outbound = context;
	op->deadline_ns = clock_monotonic_ns() + STORE_DEADLINE_NS;
	struct error *err = submission_check_cancelled(
		op, outbound->options.store, item, is_due, ret_is_cancelled);
	op->deadline_ns = 0;
	return err;
}

static struct error *track(struct op *op, void *context, const struct queue_item *item)
{
	struct outbound *outbound = context;
	op->deadline_ns = clock_monotonic_ns() + STORE_DEADLINE_NS;
	struct error *err = submission_track(op, outbound->options.store, item);
	op->deadline_ns = 0;
	return err;
}

/* ---- The service ---- */

static struct slice find_inbound_route(struct op *op, void *transport, struct slice address)
{
	return transport_inbound_route(op, transport, address);
}

struct error *outbound_open(
	struct op *op, const struct outbound_options *options, struct outbound **ret_outbound)
{
	struct transport *transport;
	TRY(transport_open(op, options->resolver, mail_store_engine(options->store),
		options->server_name, &transport));
	struct outbound *outbound = HEAP_NEW(struct outbound);
	const struct queue_carrier carrier = {route, send_group, wants_report, report, outbound,
		options->is_local_only, check_cancelled, track, debts_for, settle, check_suspended,
		find_owners, keep_forward};
	*outbound = (struct outbound){.options = *options,
		.delivery = {.accounts = options->accounts,
			.store = options->store,
			.filters = options->filters,
			.server_name = options->server_name,
			.sent = options->sent,
			.rules = options->rules,
			.send_outgoing = outgoing_queue,
			.queue = queue_new(options->store, options->server_name, &carrier)},
		.transport = transport,
		.prober = prober_new(options->accounts, transport)};
	outbound->delivery.ask_old_server = prober_ask;
	outbound->delivery.prober = outbound->prober;
	if (transport_has_inbound(transport))
		inbound_route_set_finder(options->accounts, find_inbound_route, transport);
	residence_set_releaser(options->accounts, release_held, outbound->delivery.queue);
	*ret_outbound = outbound;
	return NULL;
}

struct queue *outbound_queue(struct outbound *outbound)
{
	return outbound->delivery.queue;
}

struct prober *outbound_prober(struct outbound *outbound)
{
	return outbound->prober;
}

bool outbound_has_inbound_route(const struct outbound *outbound)
{
	return transport_has_inbound(outbound->transport);
}

struct error *outbound_find_faults(struct op *op, struct outbound *outbound, struct buf *findings)
{
	struct arena *arena = &op->arena;
	struct inbound_domain *domains;
	const size_t count = transport_inbound_domains(arena, outbound->transport, &domains);
	for (const struct inbound_domain *one = domains; one != domains + count; one++) {
		const struct slice catch_all = join_texts(op, SLICE("*@"), one->name);
		const char *text = NULL;
		struct alias_info alias;
		bool has_catch_all = false;
		if (one->route == one->first_route)
			TRY(alias_read(
				op, outbound->options.accounts, catch_all, &alias, &has_catch_all));
		else
			text = arena_printf(arena,
				"the inbound route %s never gets the mail of " SLICE_FMT
				", because %s names that domain first; correct "
				"outbound.routes_file",
				one->route, SLICE_ARG(one->name), one->first_route);
		if (has_catch_all)
			text = arena_printf(arena,
				"the catch-all " SLICE_FMT " takes the mail that is meant for the "
				"inbound route %s; remove one of them",
				SLICE_ARG(catch_all), one->route);
		const struct slice finding = slice_from_cstr(text);
		if (text)
			buf_append(findings, slice_of(&finding, sizeof(finding)));
	}
	return queue_find_faults(op, outbound->delivery.queue, findings);
}

static void close_idle(void *transport)
{
	transport_close_idle(transport);
}

void outbound_start(struct outbound *outbound)
{
	outbound->workers =
		queue_workers_start(outbound->delivery.queue, close_idle, outbound->transport);
}

void outbound_close(struct outbound *outbound)
{
	if (!outbound)
		return;
	queue_begin_stop(outbound->delivery.queue);
	transport_cancel(outbound->transport);
	if (outbound->workers)
		resolver_cancel(outbound->options.resolver);
	queue_workers_stop(outbound->workers);
	residence_set_releaser(outbound->options.accounts, NULL, NULL);
	inbound_route_set_finder(outbound->options.accounts, NULL, NULL);
	prober_free(outbound->prober);
	queue_free(outbound->delivery.queue);
	transport_close(outbound->transport);
	free(outbound);
}
