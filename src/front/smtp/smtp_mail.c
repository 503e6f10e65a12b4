/* MAIL and RCPT: the envelope. */

#include <stdlib.h>

#include "front/smtp/smtp_private.h"

/* ---- MAIL ---- */

static bool take_size(struct envelope *envelope, struct slice value)
{
	return value.len <= 20 && slice_parse_u64(value, &envelope->declared_size);
}

static bool take_body(struct envelope *envelope, struct slice value)
{
	envelope->is_binary = slice_equal_nocase(value, SLICE("BINARYMIME"));
	return envelope->is_binary || slice_equal_nocase(value, SLICE("7BIT")) ||
	       slice_equal_nocase(value, SLICE("8BITMIME"));
}

static bool take_utf8(struct envelope *envelope, struct slice value)
{
	envelope->is_utf8 = true;
	return !value.ptr;
}

static bool take_ret(struct envelope *envelope, struct slice value)
{
	(void)envelope;
	return slice_equal_nocase(value, SLICE("FULL")) || slice_equal_nocase(value, SLICE("HDRS"));
}

static bool take_envid(struct envelope *envelope, struct slice value)
{
	(void)envelope;
	return value.len <= 100 && smtp_is_xtext(value);
}

static bool take_auth(struct envelope *envelope, struct slice value)
{
	(void)envelope;
	return value.len <= 500 && smtp_is_xtext(value);
}

static bool take_notify(struct envelope *envelope, struct slice value)
{
	(void)envelope;
	return value.len && smtp_is_notify(value);
}

/* "rfc822;user+40example.org" */
static bool take_orcpt(struct envelope *envelope, struct slice value)
{
	(void)envelope;
	size_t semicolon = slice_find_char(value, ';');
	return value.len <= 500 && semicolon && semicolon < value.len;
}

struct parameter_row {
	struct slice name;
	bool (*take)(struct envelope *envelope, struct slice value);
};

static const struct parameter_row mail_parameters[] = {
	{SLICE_INIT("SIZE"), take_size},
	{SLICE_INIT("BODY"), take_body},
	{SLICE_INIT("SMTPUTF8"), take_utf8},
	{SLICE_INIT("RET"), take_ret},
	{SLICE_INIT("ENVID"), take_envid},
	{SLICE_INIT("AUTH"), take_auth},
};

static const struct parameter_row rcpt_parameters[] = {
	{SLICE_INIT("NOTIFY"), take_notify},
	{SLICE_INIT("ORCPT"), take_orcpt},
};

static const struct parameter_row *row_find(
	const struct parameter_row *rows, size_t count, struct slice name)
{
	for (size_t i = 0; i < count; i++)
		if (slice_equal_nocase(rows[i].name, name))
			return &rows[i];
	return NULL;
}

/* NULL, or the reply that says what is wrong. Each parameter may come once. */
static const char *take_parameters(struct envelope *envelope, struct slice rest,
	const struct parameter_row *rows, size_t count)
{
	unsigned seen = 0;
	struct smtp_parameter parameter;
	while (smtp_next_parameter(&rest, &parameter)) {
		const struct parameter_row *row = row_find(rows, count, parameter.name);
		if (!row)
			return "555 5.5.4 Unknown parameter";
		unsigned bit = 1u << (row - rows);
		if (seen & bit || !row->take(envelope, parameter.value))
			return "501 5.5.4 Invalid parameter";
		seen |= bit;
	}
	return NULL;
}

static struct envelope *envelope_new(const struct smtp_path *path)
{
	struct envelope *envelope = HEAP_NEW(struct envelope);
	*envelope = (struct envelope){0};
	arena_init(&envelope->arena);
	envelope->sender = arena_dup(&envelope->arena, path->address);
	envelope->sender_parameters = arena_dup(&envelope->arena, path->parameters);
	return envelope;
}

/* NULL, or why this sender may not be. Read receipts come from nobody (RFC 8098 3), from whoever
 * may send as himself. */
static struct error *check_sender(struct op *op, struct smtp *smtp, struct slice sender)
{
	struct accounts *accounts = smtp->service->delivery.accounts;
	if (smtp->kind != SMTP_SUBMISSION)
		return NULL;
	bool may = false;
	struct error *err =
		sender.len ? NULL : account_address(op, accounts, smtp->account, &sender);
	if (!err)
		err = account_may_send_as(op, accounts, smtp->account, sender, &may);
	if (err && (err->kind == ERR_NOT_FOUND || err->kind == ERR_INVALID))
		err = NULL;
	if (err || may)
		return err;
	return op_fail(
		op, ERR_DENIED, "The sender must be your own address or one of your aliases");
}

/* True when the sender is accepted; else it has been told why not. */
static bool mail_is_accepted(struct op *op, struct smtp *smtp, const struct smtp_path *path,
	struct envelope *envelope, enum step *ret_step)
{
	const char *wrong = take_parameters(
		envelope, path->parameters, mail_parameters, ARRAY_SIZE(mail_parameters));
	if (!wrong && !path->is_ascii && !envelope->is_utf8)
		wrong = "553 5.6.7 This address requires SMTPUTF8";
	if (!wrong && envelope->declared_size > smtp_config.max_message_bytes)
		wrong = "552 5.3.4 Message too large";
	if (wrong) {
		*ret_step = smtp_refuse(smtp, "%s", wrong);
		return false;
	}
	struct error *err = check_sender(op, smtp, path->address);
	if (err)
		smtp_answer_error(op, smtp, err, SLICE_NONE);
	else
		smtp_reply(smtp, "250 2.1.0 Sender accepted");
	*ret_step = STEP_DONE;
	return !err;
}

enum step smtp_mail(struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	(void)command;
	if (!smtp->hello[0])
		return smtp_refuse(
			smtp, "503 5.5.1 Send %s first", smtp->kind == SMTP_LMTP ? "LHLO" : "EHLO");
	if (smtp->kind == SMTP_SUBMISSION && !session_is_signed_in(smtp->session))
		return smtp_refuse(smtp, "530 5.7.0 Authentication required");
	if (smtp->envelope)
		return smtp_refuse(smtp, "503 5.5.1 Sender already specified");
	struct smtp_path path;
	struct error *err = smtp_parse_path(op, args, SLICE("FROM"), &path);
	if (err)
		return smtp_refuse(smtp, "501 5.1.7 %s", err->message);
	smtp->envelope = envelope_new(&path);
	enum step step;
	if (!mail_is_accepted(op, smtp, &path, smtp->envelope, &step))
		smtp_forget_envelope(smtp);
	return step;
}

/* ---- RCPT ---- */

/* Mostly the first domain has one. */
#define POSTMASTER_PAGE 16

/* "<Postmaster>" alone is to be accepted everywhere (RFC 5321 4.5.1): it is the first domain's that
 * has one. */
static struct error *resolve_postmaster(
	struct op *op, struct smtp *smtp, struct delivery_target **ret_targets, size_t *ret_count)
{
	const struct delivery_service *delivery = &smtp->service->delivery;
	struct list_part part = {.limit = POSTMASTER_PAGE};
	do {
		struct domain_info *domains;
		size_t count;
		part.after = part.last;
		TRY(domain_list(op, delivery->accounts, &part, &domains, &count));
		for (size_t i = 0; i < count; i++) {
			struct slice address = slice_from_cstr(arena_printf(
				&op->arena, "postmaster@" SLICE_FMT, SLICE_ARG(domains[i].name)));
			struct error *err =
				delivery_resolve(op, delivery, address, ret_targets, ret_count);
			/* Denied: the domain has gone meanwhile. */
			if (!err || (err->kind != ERR_NOT_FOUND && err->kind != ERR_DENIED))
				return err;
		}
	} while (part.has_more);
	return op_fail(op, ERR_NOT_FOUND, "No domain has a postmaster address");
}

static struct error *resolve(struct op *op, struct smtp *smtp, struct slice address,
	struct delivery_target **ret_targets, size_t *ret_count)
{
	if (slice_equal_nocase(address, SLICE("postmaster")))
		return resolve_postmaster(op, smtp, ret_targets, ret_count);
	return delivery_resolve(op, &smtp->service->delivery, address, ret_targets, ret_count);
}

/* Better told now, for each recipient, than after the whole mail. What is decided is decided when
 * the mail is appended; so is whether it fits, since it may be there already from an earlier try.
 * As long as one behind an alias has room the mail is taken: those who have none are told of then,
 * by the answer that they would have had here. */
static struct error *check_quota(
	struct op *op, struct smtp *smtp, const struct delivery_target *targets, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		bool has_room;
		TRY(mailbox_has_room(
			op, smtp->service->delivery.store, targets[i].account, 0, &has_room));
		if (has_room)
			return NULL;
	}
	return op_fail(op, ERR_LIMIT, "Mailbox full");
}

/* What is put before a mail's own header, and was not in the size that its sender knows. */
#define TRACE_BYTES_MOST KIB(2)

/* SMTP has one answer to the mail for all who are named. Would one of them be too full for it, the
 * others would have it, and its sender would hear that nobody has. */
static struct error *needs_own_answer(struct op *op, struct smtp *smtp,
	const struct delivery_target *targets, size_t count, bool *ret_needs)
{
	uint64_t size = smtp->envelope->declared_size + TRACE_BYTES_MOST;
	*ret_needs = false;
	for (size_t i = 0; smtp->kind != SMTP_LMTP && i < count && !*ret_needs; i++) {
		bool has_room;
		TRY(mailbox_has_room(
			op, smtp->service->delivery.store, targets[i].account, size, &has_room));
		*ret_needs = !has_room;
	}
	return NULL;
}

/* Named twice, and not owed an answer for each behind the mail. */
static bool is_named_already(const struct smtp *smtp, const struct smtp_path *path)
{
	const struct envelope *envelope = smtp->envelope;
	for (size_t i = 0; smtp->kind != SMTP_LMTP && i < envelope->recipient_count; i++)
		if (slice_equal(envelope->recipients[i].address, path->address) &&
			slice_equal(envelope->recipients[i].parameters, path->parameters))
			return true;
	return false;
}

static void add_recipient(struct envelope *envelope, const struct smtp_path *path,
	const struct delivery_target *targets, size_t count)
{
	struct arena *arena = &envelope->arena;
	if (envelope->recipient_count == envelope->recipient_capacity) {
		size_t old = envelope->recipient_capacity, capacity = old ? old * 2 : 4;
		envelope->recipients =
			arena_grow(arena, envelope->recipients, old * sizeof(*envelope->recipients),
				capacity * sizeof(*envelope->recipients));
		envelope->recipient_capacity = capacity;
	}
	struct delivery_recipient *recipient = &envelope->recipients[envelope->recipient_count++];
	*recipient = (struct delivery_recipient){.address = arena_dup(arena, path->address),
		.parameters = arena_dup(arena, path->parameters),
		.targets = ARENA_ARRAY(arena, struct delivery_target, count),
		.target_count = count};
	for (size_t i = 0; i < count; i++) {
		recipient->targets[i] = targets[i];
		recipient->targets[i].address = arena_dup(arena, targets[i].address);
	}
}

/* *ret_waits: it is for another mail. */
static struct error *rcpt_resolve(
	struct op *op, struct smtp *smtp, const struct smtp_path *path, bool *ret_waits)
{
	struct envelope *envelope = smtp->envelope;
	struct delivery_target *targets;
	size_t count;
	bool is_alone;
	*ret_waits = false;
	if (is_named_already(smtp, path))
		return NULL;
	struct error *err = resolve(op, smtp, path->address, &targets, &count);
	if (err && err->kind == ERR_DENIED)
		return op_fail(op, ERR_DENIED, "Relay access denied");
	if (err && err->kind == ERR_NOT_FOUND)
		return op_fail(op, ERR_NOT_FOUND, "Unknown recipient");
	if (err)
		return err;
	TRY(check_quota(op, smtp, targets, count));
	TRY(needs_own_answer(op, smtp, targets, count, &is_alone));
	*ret_waits = envelope->recipient_count && (is_alone || envelope->is_for_one);
	if (*ret_waits)
		return NULL;
	envelope->is_for_one = is_alone;
	add_recipient(envelope, path, targets, count);
	return NULL;
}

enum step smtp_rcpt(struct op *op, struct smtp *smtp, struct command *command, struct slice args)
{
	(void)command;
	struct envelope *envelope = smtp->envelope;
	if (!envelope || envelope->chunks)
		return smtp_refuse(smtp, "503 5.5.1 Send MAIL first");
	struct smtp_path path;
	struct error *err = smtp_parse_path(op, args, SLICE("TO"), &path);
	if (err || !path.address.len)
		return smtp_refuse(smtp, "501 5.1.3 %s",
			err ? err->message : "The recipient address is empty");
	const char *wrong = take_parameters(
		envelope, path.parameters, rcpt_parameters, ARRAY_SIZE(rcpt_parameters));
	if (wrong)
		return smtp_refuse(smtp, "%s", wrong);
	if (!path.is_ascii && !envelope->is_utf8)
		return smtp_refuse(smtp, "553 5.6.7 This address requires SMTPUTF8");
	if (envelope->recipient_count >= smtp_config.max_recipients) {
		/* No mistake of the client's (RFC 5321 4.5.3.1.10): those before it are to get
		 * their mail, however many it names behind them. */
		smtp_reply(smtp, "452 4.5.3 Too many recipients");
		return STEP_DONE;
	}
	bool waits;
	err = rcpt_resolve(op, smtp, &path, &waits);
	if (err && op->has_to_wait)
		return STEP_MORE; /* nobody has asked for this recipient of late */
	if (err && err->kind == ERR_INVALID)
		return smtp_refuse(smtp, "553 5.1.3 %s", err->message);
	if (!err) {
		smtp_reply(smtp, waits ? "452 4.5.3 A mailbox is nearly full; send to this "
					 "recipient separately"
				       : "250 2.1.5 Recipient accepted");
		return STEP_DONE;
	}
	/* Guessing at addresses is a way to find them, and each guess is a line in the log. Who
	 * hands on mail by LMTP does not guess. */
	bool guessed = err->kind == ERR_NOT_FOUND || err->kind == ERR_DENIED;
	smtp->errors += guessed && smtp->kind != SMTP_LMTP;
	if (smtp->errors > smtp_config.max_errors) {
		smtp_reply(smtp, "421 4.7.0 Too many errors");
		return STEP_CLOSE;
	}
	smtp_answer_error(op, smtp, err, path.address);
	return STEP_DONE;
}
