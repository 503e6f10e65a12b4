#include "mta/intake/late_bounce.h"

#include <openssl/crypto.h>

#include "base/digest.h"
#include "format/address.h"
#include "format/header.h"
#include "mail/store/store.h"
#include "mta/intake/keep.h"
#include "mta/repository/repository.h"
#include "users/directory/addresses/srs.h"
#include "users/directory/tenants/tenants.h"

/* Its value is "HASH ACCOUNT", or "HASH copy" if the user has kept the mail anyway. */
#define FORWARDER_FIELD "X-Holdfast-Forwarder: "
#define HAS_COPY SLICE("copy")

struct error *late_bounce_prepare(
	struct op *op, struct accounts *accounts, bool has_copy, struct queue_target *target)
{
	if (uuid_is_nil(target->forwarder) || !srs_is_address(target->sender))
		return NULL;
	struct slice hash;
	const struct slice text =
		has_copy ? HAS_COPY : slice_from_cstr(uuid_text(&op->arena, target->forwarder));
	struct error *err = srs_sign(op, accounts, target->sender, text, &hash);
	/* The sender can be another server's SRS address, which was left as it is. */
	if (err)
		return error_is_temporary(err) ? err : NULL;
	target->header = slice_from_cstr(
		arena_printf(&op->arena, SLICE_FMT FORWARDER_FIELD SLICE_FMT " " SLICE_FMT "\r\n",
			SLICE_ARG(target->header), SLICE_ARG(hash), SLICE_ARG(text)));
	return NULL;
}

/* Returns the value of the first such field in the body, or nothing. */
static struct slice quoted_field(struct slice body, struct slice start)
{
	const struct slice rest = slice_from(body, slice_find(body, start) + start.len);
	return slice_trim(slice_range(rest, 0, slice_find_char(rest, '\n')));
}

/* Some servers write plain text instead of a delivery status notification. */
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

/* *ret_text is what follows the hash in the field. It is empty unless the hash is valid. */
static struct error *read_forwarder(
	const struct plan *plan, struct slice srs, struct slice body, struct slice *ret_text)
{
	struct slice text = quoted_field(body, SLICE("\n" FORWARDER_FIELD)), hash, expected;
	*ret_text = SLICE_NONE;
	if (!slice_split(&text, ' ', &hash))
		return NULL;
	TRY(srs_sign(plan->op, plan->service->accounts, srs, text, &expected));
	if (hash.len == expected.len && !CRYPTO_memcmp(hash.ptr, expected.ptr, hash.len))
		*ret_text = text;
	return NULL;
}

/* No script runs, because it would redirect the bounce to the same target. */
static struct error *keep_for_user(const struct plan *plan, struct account_id account)
{
	struct op *op = plan->op;
	const struct delivery_mail *mail = plan->request->mail;
	struct buf copy = buf_in(&op->arena);
	uint8_t key[IDEMPOTENCY_KEY_SIZE];
	if (mail_store_maildrops(plan->service->store))
		return op_fail(op, ERR_NOT_FOUND, "a maildrop has no INBOX");

	sha256_of(plan->facts.signed_content, key);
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

/* Empties the address unless it can be an alias in the tenant of the SRS address. Anybody can write
 * it into a bounce, and a user's own mail would have FORWARDER_FIELD. */
static struct error *check_alias(
	const struct plan *plan, struct slice srs, struct slice *inout_alias)
{
	struct accounts *accounts = plan->service->accounts;
	bool is_foreign = true, is_user = false;
	struct error *err = tenants_differ(plan->op, accounts, srs, *inout_alias, &is_foreign);
	if (!err)
		err = user_has_had_address(plan->op, accounts, *inout_alias, UINT64_MAX, &is_user);
	if (error_is_temporary(err))
		return err;
	if (err || is_foreign || is_user)
		*inout_alias = SLICE_NONE;
	return NULL;
}

/* A release gives the bounce to `address`, or to the domain's postmaster if that is empty. */
static struct error *keep_for_operator(
	const struct plan *plan, struct slice srs, struct slice address)
{
	struct op *op = plan->op;
	if (!address.len)
		address = slice_from_cstr(arena_printf(
			&op->arena, "postmaster@" SLICE_FMT, SLICE_ARG(address_domain(srs))));
	return keep_in_repository(op, plan->service->store, plan->service->accounts,
		(struct rule_storing){SLICE(REPOSITORY_FORWARDS),
			SLICE("a bounce of forwarded mail that the next server had accepted")},
		&plan->facts.client, plan->request->mail,
		&(struct delivery_recipient){.address = address}, 1);
}

struct error *late_bounce_keep(const struct plan *plan, const struct addressee *one)
{
	struct op *op = plan->op;
	const struct delivery_mail *mail = plan->request->mail;
	const struct slice srs = one->recipient.address;
	if (!plan->request->rules || !uuid_is_nil(mail->stored_id) || one->recipient.is_relayed ||
		!srs_is_address(srs))
		return NULL;
	const struct slice body = slice_from(mail->content, header_length(mail->content));
	struct slice forwarder, address = quoted_field(body, SLICE("\nDelivered-To: "));
	TRY(read_forwarder(plan, srs, body, &forwarder));
	if ((!forwarder.len && !address.len) || slice_equal(forwarder, HAS_COPY) ||
		!reports_failure(body))
		return NULL;

	struct account_id account;
	if (!uuid_parse(forwarder, &account.uuid)) {
		TRY(check_alias(plan, srs, &address));
		return keep_for_operator(plan, srs, address);
	}
	/* A removed account still has its address, which may have a new user. */
	struct user_info user = {0};
	struct error *err = account_address(op, plan->service->accounts, account, &address);
	if (!err)
		err = user_get(op, plan->service->accounts, address, &user);
	if (error_is_temporary(err))
		return err;
	if (err || !ID_EQUAL(user.account, account))
		return keep_for_operator(plan, srs, SLICE_NONE);
	err = keep_for_user(plan, account);
	return !err || error_is_temporary(err) ? err : keep_for_operator(plan, srs, address);
}
