/* What follows the acceptance of a mail: the rules' notices, the copy for the sender, and the
 * out-of-office replies of users who keep no copy. */

#include "base/digest.h"
#include "base/keyed_hash.h"
#include "base/log.h"
#include "format/header.h"
#include "mail/model/flags.h"
#include "mail/store/transaction.h"
#include "mta/intake/own_mail.h"
#include "mta/intake/plan.h"

/* Returns a name for the mail that stays the same when the client retries, unless a retry cannot be
 * distinguished from a second, equal mail. */
static struct slice name_of_mail(const struct plan *plan)
{
	struct arena *arena = &plan->op->arena;
	const struct delivery_mail *mail = plan->request->mail;
	struct slice content = plan->facts.signed_content;
	struct header_field field;
	uint8_t digest[SHA256_SIZE];
	bool is_named = mail->has_received_id ||
			header_find(slice_range(content, 0, header_length(content)),
				SLICE("Message-ID"), &field);
	struct buf name = buf_in(arena);
	sha256_of(is_named ? content : uuid_as_slice(&plan->op->id), digest);
	buf_append(&name, slice_of(digest, sizeof(digest)));
	buf_slice(&name, mail->sender);
	return buf_as_slice(&name);
}

static struct error *find_sent_folder(const struct plan *plan, struct mail_step *folder)
{
	struct mailbox_list list;
	TRY(mailbox_list(plan->op, plan->service->store, plan->request->mail->submitter, &list));
	folder->path = SLICE("Sent");
	folder->special_use = SPECIAL_SENT;
	for (size_t i = 0; i < list.count; i++)
		if (list.items[i].special_use & SPECIAL_SENT) {
			folder->path = list.items[i].path;
			break;
		}
	return NULL;
}

/* Files a copy for the sender. The login selects the account, because any client can give a local
 * envelope sender. */
static struct error *file_for_sender(const struct plan *plan, struct slice path)
{
	struct op *op = plan->op;
	const struct delivery_mail *mail = plan->request->mail;
	struct mail_step steps[] = {
		{.kind = MAIL_ENSURE_FOLDER, .path = path}, {.kind = MAIL_APPEND}};
	struct buf content = buf_in(&op->arena), name = buf_in(&op->arena);
	uint8_t key[IDEMPOTENCY_KEY_SIZE];
	if (mail_store_maildrops(plan->service->store))
		return op_fail(op, ERR_INVALID, "a maildrop has no folders");
	if (!path.len)
		TRY(find_sent_folder(plan, &steps[0]));
	buf_append(&name, SLICE("copy for the sender"));
	buf_append(&name, name_of_mail(plan));
	sha256_of(buf_as_slice(&name), key);
	keyed_hash_digest(key);
	buf_reserve(&content, mail->received_by_us.len + mail->content.len);
	buf_append(&content, mail->received_by_us);
	buf_append(&content, mail->content);
	steps[1].append = (struct append_request){
		.path = steps[0].path, .content = buf_as_slice(&content), .flags = FLAG_SEEN};
	struct mail_transaction transaction = {.account = mail->submitter,
		.once_key = slice_of(key, sizeof(key)),
		.steps = steps,
		.count = ARRAY_SIZE(steps)};
	return mailbox_transact(op, plan->service->store, &transaction);
}

static bool has_mailbox(const struct plan *plan, struct account_id account)
{
	for (size_t i = 0; i < plan->count; i++) {
		const struct delivery_target *target = plan->addressees[i].recipient.targets;
		if (target->kind == TARGET_ACCOUNT && ID_EQUAL(target->account, account))
			return true;
	}
	return false;
}

/* Sends the out-of-office replies of users who forward without a copy. For a user who keeps a copy,
 * the delivery of that copy sends the reply. */
static void reply_for_forwarders(const struct plan *plan, const struct delivery_recipient *given)
{
	struct op *op = plan->op;
	const struct slice all = given->targets->forwarders;
	for (size_t at = 0; at < all.len; at += sizeof(struct account_id)) {
		struct account_id user;
		LOAD(&user, all, at);
		if (has_mailbox(plan, user))
			continue;
		const struct arena_mark mark = arena_mark(&op->arena);
		const struct error *err = op_release(op, mark,
			deliver_out_of_office(op, plan->service, plan->request->mail, given, user));
		if (err)
			log_warn(op, "vacation-reply-lost", FIELD_ID("account", op, user.uuid),
				FIELD_ERROR(op, err));
	}
}

void plan_follow_up(const struct plan *plan, const struct intake_reply *replies)
{
	struct op *op = plan->op;
	const struct delivery_mail *mail = plan->request->mail;
	const struct rule_decision *filing = NULL;
	size_t next_to_reply = 0;
	struct notifier notifier = {
		plan->service, mail->sender, mail->received_by_us, mail->content, op->id};
	for (const struct addressee *one = plan->addressees; one < plan->addressees + plan->count;
		one++) {
		if (!intake_is_accepted(&replies[plan_reply_of(plan, one)]))
			continue;
		if (one->outcome.given >= next_to_reply && mail->sender.len &&
			one->decision.verdict == VERDICT_ACCEPT && !one->decision.is_junk) {
			reply_for_forwarders(plan, &plan->request->recipients[one->outcome.given]);
			next_to_reply = one->outcome.given + 1;
		}
		if (!filing && one->decision.files_for_sender)
			filing = &one->decision;
		/* The addressees that a rule has added repeat the notices of the original one. */
		if (!one->decision.notices || one->decision.verdict == VERDICT_REDIRECT)
			continue;
		if (!notifier.name.len)
			notifier.name = name_of_mail(plan);
		notifier_send(op, &notifier, &one->decision,
			mail->flags | (one->decision.is_junk ? QUEUE_IS_JUNK : 0),
			one->recipient.parameters);
	}
	if (!filing || ID_IS_NIL(mail->submitter))
		return;
	struct arena_mark mark = arena_mark(&op->arena);
	struct error *err = op_release(op, mark, file_for_sender(plan, filing->sender_folder));
	if (err)
		log_warn(op, "sender-copy-lost", FIELD_SLICE("login", mail->login),
			FIELD_ERROR(op, err));
}
