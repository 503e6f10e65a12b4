/* Builds the queue's request, with sender rewriting and loop detection for forwarded mail. */

#include "mta/intake/enqueue.h"
#include "mta/intake/inner_server.h"
#include "mta/intake/late_bounce.h"

#include "base/clock.h"
#include "base/digest.h"
#include "users/directory/addresses/srs.h"
#include "format/address.h"
#include "format/header.h"
#include "mta/intake/dsn_request.h"
#include "mta/local/same_delivery.h"
#include "storage/schema/feature_level.h"
#include "users/directory/tenants/tenants.h"
#include "mta/envelope/ownership.h"

#define LOOP_REPLY "554 5.4.6 Mail forwarding loop"
#define LOCAL_PART_MAX 64 /* RFC 5321 4.5.3.1.1 */
#define ENQUEUE_MIN_NS (10 * NS_PER_S)

struct acceptance {
	struct op *op;
	const struct delivery_service *service;
	struct delivery_mail *mail;
	struct queue_target *queued;
	size_t count;
};

/* A sender's retry has the same key if the mail has a Received id. Otherwise only this server's own
 * attempts share the key. */
struct slice idempotency_key_of(
	struct op *op, const struct delivery_mail *mail, const struct delivery_recipient *recipient)
{
	uint8_t *key = arena_alloc(&op->arena, IDEMPOTENCY_KEY_SIZE);
	struct delivery_mail named = *mail;
	if (!named.has_received_id)
		sha256_of(named.name.len ? named.name : uuid_as_slice(&op->id), named.digest);
	delivery_idempotency_key(&named, recipient, key);
	return slice_of(key, IDEMPOTENCY_KEY_SIZE);
}

/* Fails the target with the SMTP reply `reply`. The failure is permanent even if the reply has a
 * temporary code. */
static void fail(struct queue_target *target, struct slice reply)
{
	struct slice rest = slice_from(reply, 4), status;
	bool has_status =
		slice_split(&rest, ' ', &status) && slice_starts_with(status, SLICE("5."));
	target->recipient.state = QUEUE_FAILED;
	target->recipient.status = has_status ? status : SLICE("5.0.0");
	target->recipient.reply = reply;
}

static bool has_passed(struct slice content, struct slice name, struct slice address)
{
	struct header_field field;
	struct slice header = slice_range(content, 0, header_length(content));
	while (header_next(&header, &field))
		if (slice_equal_nocase(field.name, name) &&
			slice_equal_nocase(slice_trim(field.value), address))
			return true;
	return false;
}

/* The next server checks SPF against us, so the sender must be in one of our domains. */
static struct error *rewrite_sender(
	struct acceptance *a, struct slice address, struct queue_target *target)
{
	struct address forwarder;
	struct accounts *accounts = a->service->accounts;
	if (!a->mail->sender.len || slice_equal_nocase(address, SLICE("postmaster")))
		return NULL;
	TRY(address_normalise(a->op, accounts, address, &forwarder));
	struct error *err =
		srs_forward(a->op, accounts, a->mail->sender, forwarder.domain, &target->sender);
	/* Strict servers refuse a longer local part. The user who forwards then stands in as the
	 * sender, and gets any later bounce. A redirect keeps the long address, because the script
	 * would redirect that bounce to the same target. */
	const size_t local_len = target->sender.len - address_domain(target->sender).len - 1;
	if (!err && srs_is_address(target->sender) && local_len > LOCAL_PART_MAX &&
		target->forwarder_address.len && !a->mail->forwarder.len)
		target->sender = target->forwarder_address;
	/* A sender that is no address, such as <root>, stays as it is. */
	if (err && err->kind == ERR_INVALID)
		target->sender = a->mail->sender;
	return err && err->kind != ERR_INVALID ? err : NULL;
}

/* Adds Delivered-To with the forwarding address, which reveals a loop if the mail comes back. */
static struct error *prepare_forward(struct acceptance *a,
	const struct delivery_recipient *recipient, struct queue_target *target)
{
	if (has_passed(a->mail->content, SLICE("Delivered-To"), recipient->address)) {
		fail(target, SLICE(LOOP_REPLY));
		return NULL;
	}
	target->header = slice_printf(
		&a->op->arena, "Delivered-To: " SLICE_FMT "\r\n", SLICE_ARG(recipient->address));
	/* If one tenant's alias leads to another tenant's alias, the mail is sent in the name of
	 * the last alias. */
	bool has_crossed = false;
	if (target->via.len)
		TRY(tenants_differ(a->op, a->service->accounts, recipient->address, target->via,
			&has_crossed));
	return rewrite_sender(a, has_crossed ? target->via : recipient->address, target);
}

/* Records the user who forwards the mail. That user may have just been removed, and the mail must
 * still be sent. */
static struct error *attribute(
	struct acceptance *a, struct account_id user, struct queue_target *target)
{
	if (ID_IS_NIL(user))
		return NULL;
	target->forwarder = user.uuid;
	struct error *err =
		account_address(a->op, a->service->accounts, user, &target->forwarder_address);
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

/* Records who is responsible for the target, and so which flow of the queue it joins. */
static struct error *assign_flow(
	struct acceptance *a, struct slice via, struct queue_target *target)
{
	struct accounts *accounts = a->service->accounts;
	struct slice tenant;
	if (!via.len && !ID_IS_NIL(a->mail->script_owner)) {
		struct error *err = account_address(a->op, accounts, a->mail->script_owner, &via);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	target->via = via;
	target->flow = via.len ? via : a->mail->login;
	TRY(tenant_of(a->op, accounts, target->flow, &tenant));
	if (tenant.len)
		target->flow = slice_printf(
			&a->op->arena, QUEUE_TENANT_PREFIX SLICE_FMT, SLICE_ARG(tenant));
	return NULL;
}

/* Records the target's present tenants, because a domain may change hands while the mail is
 * queued. */
static struct error *record_tenants(struct acceptance *a,
	const struct delivery_recipient *recipient, struct queue_target *target)
{
	struct accounts *accounts = a->service->accounts;
	struct mail_tenants tenants = {0};
	TRY(tenants_of_delivery(
		a->op, accounts, delivery_local_address(recipient), recipient->targets, &tenants));
	target->recipient.original_tenant = tenants.recipient;
	target->recipient.tenant = tenants.target;
	return tenant_ref_of(a->op, accounts, target->via.len ? target->via : a->mail->login,
		&target->owner_tenant);
}

/* Applies the tenant's route, unless a rule has chosen a route. */
static struct error *choose_tenants_route(struct acceptance *a, struct queue_target *target)
{
	struct tenant tenant;
	if (target->route.len || !target->owner_tenant.name.len)
		return NULL;
	TRY(tenant_terms_of(a->op, a->service->accounts,
		target->via.len ? target->via : a->mail->login, &tenant));
	target->route = tenant.route;
	return NULL;
}

/* The inner server gets the sender unchanged. The route's name is stored, so that neither a
 * tenant's route nor a node without this one sends the mail elsewhere. A route that a rule has
 * chosen takes precedence. */
static struct error *prepare_inbound(
	struct acceptance *a, struct slice route, struct queue_target *target)
{
	const struct slice address = target->recipient.address;
	struct slice tenant;
	bool is_untrusted;
	TRY(inner_server_needs_field(a->op, a->service->accounts, a->mail, &is_untrusted));
	TRY(tenant_of(a->op, a->service->accounts, a->mail->login, &tenant));
	if (!target->route.len)
		target->route = route;
	target->header = slice_printf(&a->op->arena, RELAYED_TO_FIELD ": " SLICE_FMT "\r\n%s%s",
		SLICE_ARG(address),
		inner_server_stranger_field(a->op, a->mail->flags, tenant.len, a->mail->content),
		is_untrusted ? UNTRUSTED_FIELD ": yes\r\n" : "");
	if (has_passed(a->mail->content, SLICE(RELAYED_TO_FIELD), address))
		fail(target, SLICE(LOOP_REPLY));
	return NULL;
}

static struct error *prepare_outside(struct acceptance *a,
	const struct delivery_recipient *recipient, struct queue_target *target)
{
	const struct delivery_target *from = recipient->targets;
	const struct slice inbound_route = delivery_inbound_route(a->op, a->service, from);
	TRY(attribute(a, ID_IS_NIL(from->account) ? a->mail->script_owner : from->account, target));
	if (inbound_route.len)
		return prepare_inbound(a, inbound_route, target);
	TRY(choose_tenants_route(a, target));
	if (!recipient->is_relayed)
		TRY(prepare_forward(a, recipient, target));
	else if (a->mail->forwarder.len)
		TRY(rewrite_sender(a, a->mail->forwarder, target));
	return late_bounce_prepare(
		a->op, a->service->accounts, recipient->forwarder_has_copy, target);
}

static struct error *add_target(struct acceptance *a, const struct delivery_recipient *recipient)
{
	const struct delivery_target *from = recipient->targets;
	struct queue_target *target = &a->queued[a->count++];
	*target = (struct queue_target){.sender = a->mail->sender,
		.route = recipient->route,
		.recipient = {.address = from->address,
			.original = recipient->address,
			.parameters = recipient->parameters}};
	target->recipient.forwarder_has_copy =
		recipient->forwarder_has_copy && features_allow(FEATURE_LEVEL_9);
	TRY(assign_flow(a, from->via, target));
	TRY(record_tenants(a, recipient, target));
	switch (from->kind) {
	case TARGET_ACCOUNT:
		target->recipient.account = from->account.uuid;
		target->recipient.once_key = idempotency_key_of(a->op, a->mail, recipient);
		target->recipient.folder = recipient->folder;
		target->recipient.flags = recipient->flags;
		if (from->is_away &&
			has_passed(a->mail->content, SLICE(RELAYED_TO_FIELD), from->address))
			fail(target, SLICE(LOOP_REPLY));
		break;
	case TARGET_OUTSIDE:
		TRY(prepare_outside(a, recipient, target));
		break;
	case TARGET_ERROR:
		fail(target, from->reply);
		break;
	}
	/* The report of a failed redirect also keeps the mail for the script's owner. */
	target->recipient.owes_report =
		target->recipient.state == QUEUE_FAILED &&
		(a->mail->forwarder.len || dsn_is_wanted(a->mail->sender, &target->recipient));
	return NULL;
}

static struct error *write_mail(struct acceptance *a, struct uuid *ret_id)
{
	struct delivery_mail *mail = a->mail;
	struct buf content = buf_in(&a->op->arena);
	buf_reserve(&content, mail->received_by_us.len + mail->content.len);
	buf_append(&content, mail->received_by_us);
	buf_append(&content, mail->content);
	/* The first queued mail gets the id in the Received field. Any further mail refers to that
	 * id as its cause. */
	bool is_first = uuid_is_nil(mail->cause);
	struct queue_request request = {.id = is_first ? a->op->id : uuid_v7(),
		.cause = mail->cause,
		.envelope = {.sender = mail->sender,
			.parameters = mail->sender_parameters,
			.flags = mail->flags,
			.spam_level = mail->spam_level,
			.virus_level = mail->virus_level,
			.priority = (uint8_t)(mail->priority + QUEUE_PRIORITY_NORMAL),
			.release_us = mail->release_us,
			.submitter = ID_IS_NIL(mail->submitter) ? mail->script_owner.uuid
								: mail->submitter.uuid,
			.is_user_priority = mail->login.len && !mail->is_rule_priority,
			.login = mail->login,
			.arrived_us = features_allow(FEATURE_LEVEL_9) ? mail->arrived_us : 0},
		.content = buf_as_slice(&content),
		.targets = a->queued,
		.target_count = a->count};
	TRY(tenant_ref_of(
		a->op, a->service->accounts, mail->login, &request.envelope.login_tenant));
	TRY(ownership_to_record(a->op, a->service->accounts, mail->sender_owner, mail->sender,
		&request.envelope.sender_tenant));
	/* Rules may split a mail. The later parts get ids of their own, and the first part as their
	 * cause. */
	if (!uuid_is_nil(mail->queue_id) && !uuid_equal(mail->cause, mail->queue_id))
		request.id = mail->cause = mail->queue_id;
	else if (is_first)
		mail->cause = a->op->id;
	if (mail->tracker)
		request.envelope.submission = mail->tracker->submission;
	struct queue *local_queue = a->service->local_queue;
	/* A direct delivery to an unreachable home may have used up the operation's time. */
	if (local_queue && op_time_left_ns(a->op) < ENQUEUE_MIN_NS)
		a->op->deadline_ns = clock_monotonic_ns() + ENQUEUE_MIN_NS;
	TRY(queue_add(a->op, local_queue ? local_queue : a->service->queue, &request));
	*ret_id = request.id;
	if (mail->tracker)
		mail->tracker->queued(mail->tracker, &request);
	return NULL;
}

void enqueue(struct op *op, const struct delivery_service *service, struct delivery_mail *mail,
	struct addressee *const *group, size_t count, bool must_report)
{
	struct acceptance a = {.op = op,
		.service = service,
		.mail = mail,
		.queued = ARENA_ARRAY(&op->arena, struct queue_target, count)};
	struct error *err = NULL;
	struct uuid id = {0};
	bool is_needed = must_report;
	for (size_t i = 0; i < count && !err; i++) {
		err = add_target(&a, &group[i]->recipient);
		is_needed |= a.queued[i].recipient.state == QUEUE_PENDING;
	}
	if (!err && is_needed) {
		struct arena_mark mark = arena_mark(&op->arena);
		err = op_release(op, mark, write_mail(&a, &id));
	}
	for (size_t i = 0; i < count; i++) {
		struct intake_outcome *outcome = &group[i]->outcome;
		outcome->kind = !err && is_needed ? OUTCOME_QUEUED : OUTCOME_REFUSED;
		outcome->is_direct = false;
		outcome->queue_id = id;
		outcome->err = err;
		outcome->reply = err || is_needed ? SLICE_NONE : a.queued[i].recipient.reply;
	}
}
