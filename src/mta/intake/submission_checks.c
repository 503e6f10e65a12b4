#include "mta/intake/submission_checks.h"

#include "base/clock.h"
#include "format/address.h"
#include "format/date.h"
#include "format/header.h"

#define AUTHORS_MAX 16

static struct slice header_of(struct slice content)
{
	return slice_range(content, 0, header_length(content));
}

static bool is_named(const struct header_field *field, const char *name)
{
	return slice_equal_nocase(field->name, slice_from_cstr(name));
}

struct author_check {
	struct op *op;
	struct accounts *accounts;
	struct account_id account;
	bool is_resent;
};

static struct error *is_allowed(
	const struct author_check *check, const struct header_address *author, bool *ret_is)
{
	struct op *op = check->op;
	struct domain_info domain;
	struct slice address = slice_from_cstr(arena_printf(&op->arena, SLICE_FMT "@" SLICE_FMT,
		SLICE_ARG(author->local), SLICE_ARG(author->host)));
	TRY(account_may_send_as(op, check->accounts, check->account, address, ret_is));
	if (*ret_is || !check->is_resent)
		return NULL;
	struct error *err = domain_get(op, check->accounts, author->host, &domain);
	*ret_is = err && err->kind == ERR_NOT_FOUND;
	return *ret_is || (err && err->kind == ERR_INVALID) ? NULL : err;
}

/* The parser is lenient, so an "@" that it did not take for part of an address or of a quoted name
 * could be another author to the recipient's mail program. */
static bool has_hidden_address(struct slice value, const struct address_list *list)
{
	size_t seen = 0, written = 0;
	bool is_quoted = false;
	for (size_t i = 0; i < value.len; i++) {
		if (value.ptr[i] == '\\' && is_quoted)
			i++;
		else if (value.ptr[i] == '"')
			is_quoted = !is_quoted;
		else
			written += !is_quoted && value.ptr[i] == '<';
	}
	for (size_t i = 0; i < list->count; i++)
		seen += list->items[i].kind == ADDRESS_MAILBOX;
	return written > seen || memchr(value.ptr, '\0', value.len);
}

static struct error *check_field(const struct author_check *check, const struct header_field *field)
{
	struct op *op = check->op;
	struct address_list list;
	struct slice value = header_unfold(&op->arena, field->value);
	size_t authors = 0;
	address_list_parse(&op->arena, value, &list);
	bool is_good = list.count <= AUTHORS_MAX && value.len && !has_hidden_address(value, &list);
	for (size_t i = 0; is_good && i < list.count; i++) {
		/* "Doe, Ann <ann@example.org>" reads as a word and an address. */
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

struct error *submission_check_author(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice content)
{
	struct author_check check = {op, accounts, account, false};
	struct header_field field;
	struct slice header = header_of(content);
	size_t from_fields = 0;
	if (header_find(header, SLICE("Resent-From"), &field)) {
		TRY(check_field(&check, &field));
		check.is_resent = true;
	}
	while (header_next(&header, &field)) {
		from_fields += is_named(&field, "From");
		if (from_fields > 1)
			return op_fail(op, ERR_DENIED, "The message has more than one From header");
		if (is_named(&field, "From") || is_named(&field, "Sender"))
			TRY(check_field(&check, &field));
	}
	return NULL;
}

struct slice submission_missing_fields(
	struct op *op, struct slice content, struct slice author, const char *server_name)
{
	struct buf out = buf_in(&op->arena);
	struct header_field field;
	struct slice header = header_of(content), rest = header;
	/* A script may send text without any header. */
	bool is_all_body = header_next(&rest, &field) && !field.name.len;
	if (is_all_body)
		header = SLICE_NONE;
	if (!header_find(header, SLICE("Date"), &field)) {
		buf_append(&out, SLICE("Date: "));
		date_print_rfc5322(
			&out, (struct date){.seconds = (int64_t)(clock_realtime_us() / US_PER_S)});
		buf_append(&out, SLICE("\r\n"));
	}
	if (!header_find(header, SLICE("Message-ID"), &field))
		buf_printf(&out, "Message-ID: <%s@%s>\r\n", uuid_text(&op->arena, op->id),
			server_name);
	if (author.len && !header_find(header, SLICE("From"), &field))
		buf_printf(&out, "From: <" SLICE_FMT ">\r\n", SLICE_ARG(author));
	if (is_all_body)
		buf_append(&out, SLICE("\r\n"));
	return buf_as_slice(&out);
}

struct slice submission_remove_bcc(struct arena *arena, struct slice content)
{
	struct buf out = buf_in(arena);
	struct header_field field;
	struct slice header = header_of(content);
	size_t copied = 0;
	while (header_next(&header, &field)) {
		size_t at = (size_t)(field.raw.ptr - content.ptr);
		if (!at && !field.name.len)
			break;
		if (!is_named(&field, "Bcc") && !is_named(&field, "Resent-Bcc"))
			continue;
		buf_append(&out, slice_range(content, copied, at));
		copied = at + field.raw.len;
	}
	if (!copied)
		return content;
	buf_append(&out, slice_from(content, copied));
	return buf_as_slice(&out);
}

static bool has_clean_line_ends(struct slice content)
{
	while (content.len) {
		size_t end = slice_find_char(content, '\n');
		if (end == content.len ||
			slice_find_char(slice_range(content, 0, end), '\r') + 1 != end)
			return false;
		content = slice_from(content, end + 1);
	}
	return true;
}

struct slice submission_fix_line_ends(struct arena *arena, struct slice content, bool was_stuffed)
{
	struct buf out = buf_in(arena);
	if (has_clean_line_ends(content))
		return content;
	for (bool is_stuffed = false; content.len;) {
		size_t end = slice_find_char(content, '\n');
		struct slice line = slice_range(content, 0, end);
		content = slice_from(content, end + 1);
		if (is_stuffed && slice_starts_with(line, SLICE("..")))
			line = slice_from(line, 1);
		is_stuffed = was_stuffed && !slice_ends_with(line, SLICE("\r"));
		while (slice_ends_with(line, SLICE("\r")))
			line.len--;
		size_t begin = out.len;
		buf_append(&out, line);
		for (size_t i = begin; i < out.len; i++)
			if (out.ptr[i] == '\r')
				out.ptr[i] = ' ';
		buf_append(&out, SLICE("\r\n"));
	}
	return buf_as_slice(&out);
}

struct error *submission_check_sender(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice sender)
{
	bool may = false;
	struct error *err = sender.len ? NULL : account_address(op, accounts, account, &sender);
	if (!err)
		err = account_may_send_as(op, accounts, account, sender, &may);
	if (err && (err->kind == ERR_NOT_FOUND || err->kind == ERR_INVALID))
		err = NULL;
	if (err || may)
		return err;
	return op_fail(
		op, ERR_DENIED, "The sender must be your own address or one of your aliases");
}

struct error *submission_prepare(struct op *op, const struct delivery_service *service,
	struct account_id account, bool checks_author, struct delivery_mail *mail)
{
	struct slice author = mail->sender, header = header_of(mail->content);
	struct buf added = buf_in(&op->arena);
	/* The check, the signature and the next server must all see the same lines. */
	if (!(mail->flags & QUEUE_IS_BINARY))
		mail->content = submission_fix_line_ends(&op->arena, mail->content, false);
	else if (submission_fix_line_ends(&op->arena, header, false).ptr != header.ptr)
		return op_fail(op, ERR_INVALID, "Header lines must end with CRLF");
	if (checks_author) {
		TRY(submission_check_author(op, service->accounts, account, mail->content));
		if (!author.len)
			TRY(account_address(op, service->accounts, account, &author));
	}
	mail->content = submission_remove_bcc(&op->arena, mail->content);
	buf_append(&added, mail->received_by_us);
	buf_append(
		&added, submission_missing_fields(op, mail->content, author, service->server_name));
	mail->received_by_us = buf_as_slice(&added);
	mail->flags |= QUEUE_MAY_SIGN;
	mail->submitter = account;
	return NULL;
}
