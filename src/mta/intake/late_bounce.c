/* A relay may accept forwarded mail and bounce it later, to the SRS address. By then the bounce has
 * the only copy, so it is kept like mail that the target refuses at once. */

#include "base/digest.h"
#include "format/header.h"
#include "mail/store/store.h"
#include "mta/intake/keep.h"
#include "mta/intake/plan.h"
#include "mta/repository/repository.h"
#include "users/directory/addresses/rewriting.h"
#include "users/directory/addresses/srs.h"
#include "users/directory/tenants/tenants.h"

/* Returns the value of the first such field in the body, which is part of the returned header. */
static struct slice quoted_field(struct slice body, struct slice start)
{
	const struct slice rest = slice_from(body, slice_find(body, start) + start.len);
	return slice_trim(slice_range(rest, 0, slice_find_char(rest, '\n')));
}

static struct error *forwards_with_copy(
	struct op *op, struct accounts *accounts, const struct user_info *user, bool *ret_does)
{
	struct alias_info forward = {0};
	struct error *err = forward_get(op, accounts, user->address, &forward);
	*ret_does = false;
	for (size_t i = 0; i < forward.target_count; i++)
		*ret_does |= slice_equal(forward.targets[i], user->address);
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

/* No script runs, because it would redirect the bounce to the same target. */
static struct error *keep_for_user(const struct plan *plan, struct slice address)
{
	struct op *op = plan->op;
	const struct delivery_mail *mail = plan->request->mail;
	struct buf copy = buf_in(&op->arena);
	uint8_t key[IDEMPOTENCY_KEY_SIZE];
	struct user_info user;
	bool has_copy;
	TRY(user_get(op, plan->service->accounts, address, &user));
	TRY(forwards_with_copy(op, plan->service->accounts, &user, &has_copy));
	if (has_copy)
		return NULL;
	if (mail_store_maildrops(plan->service->store))
		return op_fail(op, ERR_NOT_FOUND, "a maildrop has no INBOX");

	sha256_of(plan->facts.signed_content, key);
	buf_append(&copy, SLICE("Return-Path: <>\r\n"));
	buf_append(&copy, mail->received_by_us);
	buf_append(&copy, mail->content);
	return mailbox_append(op, plan->service->store,
		&(struct append_request){.account = user.account,
			.path = SLICE("INBOX"),
			.content = buf_as_slice(&copy),
			.once_key = slice_of(key, sizeof(key))},
		&(struct append_result){0});
}

struct error *plan_keep_late_bounce(const struct plan *plan, const struct addressee *one)
{
	struct op *op = plan->op;
	const struct delivery_mail *mail = plan->request->mail;
	if (mail->sender.len || !plan->request->rules || !uuid_is_nil(mail->stored_id) ||
		one->recipient.is_relayed || !srs_is_address(one->recipient.address))
		return NULL;
	const struct slice body = slice_from(mail->content, header_length(mail->content));
	const struct slice forwarder = quoted_field(body, SLICE("\nDelivered-To: "));
	if (!forwarder.len ||
		!slice_equal_nocase(quoted_field(body, SLICE("\nAction:")), SLICE("failed")))
		return NULL;

	/* The SRS address is signed, but the body is not, so it may name only that tenant's users.
	 */
	bool is_foreign = true;
	struct error *err = tenants_differ(
		op, plan->service->accounts, one->recipient.address, forwarder, &is_foreign);
	if (!err && !is_foreign)
		err = keep_for_user(plan, forwarder);
	if (error_is_temporary(err) || (!err && !is_foreign))
		return err;
	return keep_in_repository(op, plan->service->store, plan->service->accounts,
		(struct rule_storing){SLICE(REPOSITORY_FORWARDS),
			SLICE("a bounce of forwarded mail that the next server had accepted")},
		&plan->facts.client, mail, &one->recipient, 1);
}
