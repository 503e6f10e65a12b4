#include "mta/intake/late_bounce.h"

#include <openssl/crypto.h>

#include "base/digest.h"
#include "base/keyed_hash.h"
#include "format/address.h"
#include "format/header.h"
#include "mail/store/store.h"
#include "mta/intake/keep.h"
#include "mta/repository/repository.h"
#include "users/directory/addresses/srs.h"
#include "users/directory/tenants/tenants.h"

/* The value of this field is a hash, followed by "user ACCOUNT", or "alias TENANT ADDRESS", or
 * "copy" if the user has kept the mail anyway. */
#define FORWARDER_FIELD "X-Holdfast-Forwarder: "

static const char *describe_forwarder(
	struct arena *arena, bool has_copy, const struct queue_target *target)
{
	if (!uuid_is_nil(target->forwarder))
		return has_copy ? "copy"
				: arena_printf(
					  arena, "user %s", uuid_text(arena, target->forwarder));
	return arena_printf(arena, "alias %s " SLICE_FMT, uuid_text(arena, target->owner_tenant.id),
		SLICE_ARG(target->via));
}

struct error *late_bounce_prepare(
	struct op *op, struct accounts *accounts, bool has_copy, struct queue_target *target)
{
	/* Only a forward with an SRS sender gets the field. If `via` is an SRS address, the mail is
	 * itself a bounce on its way back to the original sender. */
	if (!srs_is_address(target->sender) || !target->via.len || srs_is_address(target->via))
		return NULL;
	struct slice hash;
	const char *text = describe_forwarder(&op->arena, has_copy, target);
	struct error *err = srs_sign(op, accounts, target->sender, slice_from_cstr(text), &hash);
	/* Signing fails for another server's SRS address, which was left as it is. Such mail gets
	 * no field. */
	if (err)
		return error_is_temporary(err) ? err : NULL;
	target->header = slice_printf(&op->arena, SLICE_FMT FORWARDER_FIELD SLICE_FMT " %s\r\n",
		SLICE_ARG(target->header), SLICE_ARG(hash), text);
	return NULL;
}

/* Returns the value of the first field in the body that begins with `start`, or an empty slice. */
static struct slice quoted_field(struct slice body, struct slice start)
{
	const struct slice rest = slice_from(body, slice_find(body, start) + start.len);
	return slice_trim(slice_range(rest, 0, slice_find_char(rest, '\n')));
}

/* Does the bounce report a failure? A bounce without any Action field does, because some servers
 * write plain text instead of a delivery status notification. */
static bool reports_failure(struct slice body)
{
	const struct slice start = SLICE("\nAction:");
	bool has_action = false;
	for (size_t at; (at = slice_find(body, start)) < body.len; has_action = true) {
		if (slice_equal_nocase(quoted_field(body, start), SLICE("failed")))
			return true;
		body = slice_from(body, at + start.len);
	}
	return !has_action;
}

struct late_bounce late_bounce_read(struct slice content)
{
	const struct slice body = slice_from(content, header_length(content));
	struct late_bounce bounce = {.is_failure = reports_failure(body),
		.is_of_forward = quoted_field(body, SLICE("\nDelivered-To: ")).len,
		.text = quoted_field(body, SLICE("\n" FORWARDER_FIELD))};
	slice_split(&bounce.text, ' ', &bounce.hash);
	return bounce;
}

/* Stores the bounce without running the user's script, which would redirect it to the same
 * target. */
static struct error *keep_in_inbox(const struct plan *plan, struct account_id account)
{
	struct op *op = plan->op;
	const struct delivery_mail *mail = plan->request->mail;
	struct buf copy = buf_in(&op->arena);
	uint8_t key[IDEMPOTENCY_KEY_SIZE];
	if (mail_store_maildrops(plan->service->store))
		return op_fail(op, ERR_NOT_FOUND, "a maildrop has no INBOX");

	sha256_of(plan->facts.signed_content, key);
	keyed_hash_digest(key);
	buf_append(&copy, SLICE("Return-Path: <>\r\n"));
	buf_append(&copy, mail->received_by_us);
	buf_append(&copy, mail->content);
	return mailbox_append(op, plan->service->store,
		&(struct append_request){.account = account,
			.path = SLICE("INBOX"),
			.content = buf_as_slice(&copy),
			.once_key = slice_of(key, sizeof(key))},
		&(struct append_result){0});
}

/* Stores the bounce like a forward that the queue has given up. A release therefore delivers it to
 * the present targets of `address`, unless the address has passed to another user or tenant. */
static struct error *keep_in_forwards(const struct plan *plan, struct slice address)
{
	struct delivery_mail mail = *plan->request->mail;
	mail.protocol = "queue";
	const struct delivery_recipient recipient = {.address = address,
		.targets = &(struct delivery_target){.address = address},
		.target_count = 1,
		.is_partial = address_domain(address).len};
	return keep_in_repository(plan->op, plan->service->store, plan->service->accounts,
		(struct rule_storing){SLICE(REPOSITORY_FORWARDS),
			SLICE("a bounce of forwarded mail that the next server had accepted")},
		&plan->facts.client, &mail, &recipient, 1);
}

/* Keeps a bounce whose owner is unknown or removed. An address without a domain belongs to no
 * tenant. */
static struct error *keep_for_operator(const struct plan *plan)
{
	return keep_in_forwards(plan, SLICE("postmaster"));
}

static struct error *keep_for_user(const struct plan *plan, struct account_id account)
{
	struct slice address;
	struct user_info user = {0};
	struct error *err = account_address(plan->op, plan->service->accounts, account, &address);
	/* A removed account still has its address, which may have a new user. */
	if (!err)
		err = user_get(plan->op, plan->service->accounts, address, &user);
	if (error_is_temporary(err))
		return err;
	if (err || !ID_EQUAL(user.account, account))
		return keep_for_operator(plan);
	err = keep_in_inbox(plan, account);
	return !err || error_is_temporary(err) ? err : keep_in_forwards(plan, address);
}

static struct error *keep_for_alias(const struct plan *plan, struct uuid tenant, struct slice alias)
{
	struct tenant_ref now;
	bool is_user;
	TRY(tenant_ref_of(plan->op, plan->service->accounts, alias, &now));
	TRY(user_has_had_address(plan->op, plan->service->accounts, alias, UINT64_MAX, &is_user));
	return is_user || !uuid_equal(now.id, tenant) ? keep_for_operator(plan)
						      : keep_in_forwards(plan, alias);
}

struct error *late_bounce_keep(const struct plan *plan, const struct addressee *one)
{
	const struct delivery_mail *mail = plan->request->mail;
	if (!plan->request->rules || !uuid_is_nil(mail->stored_id) || one->recipient.is_relayed ||
		!srs_is_address(one->recipient.address))
		return NULL;
	struct late_bounce bounce = late_bounce_read(mail->content);
	if (!bounce.is_failure)
		return NULL;

	struct slice hash, kind = SLICE_NONE, id_text;
	struct uuid id;
	TRY(srs_sign(
		plan->op, plan->service->accounts, one->recipient.address, bounce.text, &hash));
	/* The relay may have changed the field, or a node of 0.9.0 may have sent the mail. */
	if (bounce.hash.len != hash.len || CRYPTO_memcmp(bounce.hash.ptr, hash.ptr, hash.len))
		return bounce.is_of_forward ? keep_for_operator(plan) : NULL;
	slice_split(&bounce.text, ' ', &kind);
	if (!slice_split(&bounce.text, ' ', &id_text) || !uuid_parse(id_text, &id))
		return NULL;
	return slice_equal(kind, SLICE("user")) ? keep_for_user(plan, (struct account_id){id})
						: keep_for_alias(plan, id, bounce.text);
}
