#include "mta/intake/keep.h"

#include "base/clock.h"
#include "mta/repository/repository.h"
#include "users/directory/tenants/tenants.h"
#include "mta/envelope/ownership.h"

/* For a group or a forward, the repository records only the target that was held back. */
static struct repository_recipient kept_form(const struct delivery_recipient *recipient)
{
	struct repository_recipient kept = {.address = recipient->address,
		.parameters = recipient->parameters,
		.is_relayed = recipient->is_relayed,
		.route = recipient->route};
	if (recipient->is_partial) {
		kept.address = recipient->targets->address;
		kept.is_relayed = recipient->targets->kind == TARGET_OUTSIDE;
		kept.original = recipient->address;
	}
	return kept;
}

/* Records that the forwarding address belongs to a user outside any tenant. release.c needs that to
 * allow a release after the operator has given the user's domain to a tenant. */
static struct error *record_operators_user(
	struct op *op, struct accounts *accounts, struct repository_recipient *kept)
{
	const uint64_t now_us = clock_realtime_us();
	struct slice tenant;
	bool is_user = false;
	TRY(tenant_of(op, accounts, kept->original, &tenant));
	if (!tenant.len)
		TRY(user_has_had_address(op, accounts, kept->original, now_us, &is_user));
	kept->user_at_us = is_user ? now_us : 0;
	return NULL;
}

struct error *keep_in_repository(struct op *op, struct mail_store *store, struct accounts *accounts,
	struct rule_storing where, const struct rule_client *client,
	const struct delivery_mail *mail, const struct delivery_recipient *recipients, size_t count)
{
	struct repository_recipient *kept =
		ARENA_ARRAY(&op->arena, struct repository_recipient, count);
	for (size_t i = 0; i < count; i++) {
		struct tenant_ref tenant = {0};
		kept[i] = kept_form(&recipients[i]);
		if (!kept[i].is_relayed)
			TRY(tenant_ref_of(op, accounts, kept[i].address, &tenant));
		kept[i].tenant = tenant.id;
		if (kept[i].original.len)
			TRY(record_operators_user(op, accounts, &kept[i]));
	}
	struct uuid sender_tenant;
	TRY(ownership_to_record(op, accounts, mail->sender_owner, mail->sender, &sender_tenant));
	const struct repository_mail stored = {.envelope = {.sender = mail->sender,
						       .parameters = mail->sender_parameters,
						       .flags = mail->flags,
						       .spam_level = mail->spam_level,
						       .virus_level = mail->virus_level,
						       .protocol = slice_from_cstr(mail->protocol),
						       .client_address = client->address,
						       .helo = client->helo,
						       .login = client->login,
						       .reason = where.reason,
						       .sender_tenant = sender_tenant,
						       .arrived_us = mail->arrived_us},
		.recipients = kept,
		.recipient_count = count,
		.received_by_us = mail->received_by_us,
		.content = mail->content};
	return repository_store(op, store, where.repository, &stored, NULL);
}
