/* Compares the envelope sender and the authors of a message with the addresses of an account. */

#include "mta/envelope/sender_check.h"

#include "users/access/whole_account.h"
#include "users/directory/tenants/hosted.h"
#include "format/address.h"
#include "format/encoded_name.h"
#include "format/header.h"
#include "users/directory/tenants/tenants.h"
#include "users/directory/addresses/own_address.h"
#include "users/directory/addresses/send_as.h"

#define AUTHORS_MAX 16

struct author_check {
	struct op *op;
	struct accounts *accounts;
	struct account_id account;
	bool is_resent;
	bool may_be_disabled;
	bool is_script; /* Anyone can trigger a script, so it may not send for a whole domain. */
};

static struct error *is_allowed(
	const struct author_check *check, const struct header_address *author, bool *ret_is)
{
	struct op *op = check->op;
	struct slice hosted;
	struct slice address = slice_printf(&op->arena, SLICE_FMT "@" SLICE_FMT,
		SLICE_ARG(author->local), SLICE_ARG(author->host));
	TRY(access_may_send_as(op, check->accounts, check->account, address, ret_is));
	if (!*ret_is && !check->is_script)
		TRY(send_as_allows(op, check->accounts, check->account, address, ret_is));
	if (!*ret_is && check->may_be_disabled)
		TRY(account_could_send_as(op, check->accounts, check->account, address, ret_is));
	if (*ret_is || !check->is_resent)
		return NULL;
	struct error *err = hosted_domain_of(op, check->accounts, author->host, &hosted);
	*ret_is = !err && !hosted.len;
	return err && err->kind == ERR_INVALID ? NULL : err;
}

/* The parser is lenient, so an "@" that it did not take for part of an address or of a quoted name
 * could be another author to the recipient's mail program. */
static bool has_hidden_address(struct slice value, const struct address_list *list)
{
	size_t seen = 0, written = 0;
	bool is_quoted = false;
	for (size_t i = 0; i < value.len; i++) {
		if (AT(value, i) == '\\' && is_quoted)
			i++;
		else if (AT(value, i) == '"')
			is_quoted = !is_quoted;
		else
			written += !is_quoted && AT(value, i) == '<';
	}
	for (size_t i = 0; i < list->count; i++)
		seen += list->items[i].kind == ADDRESS_MAILBOX;
	return written > seen || memchr(value.ptr, '\0', value.len);
}

static struct error *check_field(const struct author_check *check, const struct header_field *field)
{
	struct op *op = check->op;
	struct address_list list;
	struct slice value =
		encoded_names_mask(&op->arena, header_unfold(&op->arena, field->value));
	size_t authors = 0;
	address_list_parse(&op->arena, value, &list);
	bool is_good = list.count <= AUTHORS_MAX && value.len && !has_hidden_address(value, &list);
	for (size_t i = 0; is_good && i < list.count; i++) {
		/* The parser splits "Doe, Ann <ann@example.org>" into a word and an address. */
		if (list.items[i].kind != ADDRESS_MAILBOX || !list.items[i].host.len)
			continue;
		authors++;
		TRY(is_allowed(check, &list.items[i], &is_good));
	}
	if (is_good && authors)
		return NULL;
	return op_fail(op, ERR_DENIED,
		"The " SLICE_FMT " header must be your own address or one of your aliases",
		SLICE_ARG(field->name));
}

static struct error *check_header(struct author_check check, struct slice content)
{
	struct op *op = check.op;
	struct header_field field;
	struct slice header = slice_range(content, 0, header_length(content));
	size_t from_fields = 0;
	if (header_find(header, SLICE("Resent-From"), &field)) {
		TRY(check_field(&check, &field));
		check.is_resent = true;
	}
	while (header_next(&header, &field)) {
		from_fields += slice_equal_nocase(field.name, SLICE("From"));
		if (from_fields > 1)
			return op_fail(op, ERR_DENIED, "The message has more than one From header");
		if (slice_equal_nocase(field.name, SLICE("From")) ||
			slice_equal_nocase(field.name, SLICE("Sender")))
			TRY(check_field(&check, &field));
	}
	return NULL;
}

struct error *submission_check_author(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice content)
{
	return check_header((struct author_check){op, accounts, account}, content);
}

struct error *submission_check_script_author(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice content)
{
	return check_header(
		(struct author_check){op, accounts, account, .is_script = true}, content);
}

struct error *submission_check_reply_author(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice content)
{
	return check_header((struct author_check){op, accounts, account, .may_be_disabled = true,
				    .is_script = true},
		content);
}

/* Returns a header that consists of all fields with this name. */
static struct slice fields_named(struct arena *arena, struct slice content, const char *name)
{
	struct buf fields = buf_in(arena);
	struct slice header = slice_range(content, 0, header_length(content));
	for (struct header_field field; header_next(&header, &field);)
		if (slice_equal_nocase(field.name, slice_from_cstr(name)))
			buf_append(&fields, field.raw);
	return buf_as_slice(&fields);
}

struct error *submission_check_edited_author(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice original, struct slice edited)
{
	static const char *const names[] = {"Resent-From", "From", "Sender"};
	for (size_t i = 0; original.ptr != edited.ptr && i < ARRAY_SIZE(names); i++) {
		const struct slice fields = fields_named(&op->arena, edited, names[i]);
		if (fields.len &&
			!slice_equal(fields, fields_named(&op->arena, original, names[i])))
			TRY(submission_check_script_author(op, accounts, account, fields));
	}
	return NULL;
}

struct error *submission_check_sender(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice sender)
{
	bool may = false;
	struct error *err = sender.len ? NULL : account_address(op, accounts, account, &sender);
	if (!err)
		err = access_may_send_as(op, accounts, account, sender, &may);
	if (!err && !may)
		err = send_as_allows(op, accounts, account, sender, &may);
	if (err && (err->kind == ERR_NOT_FOUND || err->kind == ERR_INVALID))
		err = NULL;
	TRY(err);

	bool is_stopped;
	if (may) {
		TRY(tenant_is_suspended(op, accounts, sender, &is_stopped));
		return is_stopped ? op_fail(op, ERR_DENIED, "Your organisation is suspended")
				  : NULL;
	}
	TRY(domain_is_elsewhere(op, accounts, sender, &is_stopped));
	if (is_stopped)
		return op_fail(op, ERR_DENIED, "The sender's domain is hosted elsewhere");
	return op_fail(
		op, ERR_DENIED, "The sender must be your own address or one of your aliases");
}
