#include "mta/intake/submission_checks.h"

#include "base/clock.h"
#include "mta/intake/inner_server.h"
#include "format/date.h"
#include "format/header.h"
#include "mta/intake/header_repair.h"
#include "mta/intake/long_lines.h"

static struct slice header_of(struct slice content)
{
	return slice_range(content, 0, header_length(content));
}

static bool is_named(const struct header_field *field, const char *name)
{
	return slice_equal_nocase(field->name, slice_from_cstr(name));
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
			if (AT(out, i) == '\r')
				AT(out, i) = ' ';
		buf_append(&out, SLICE("\r\n"));
	}
	return buf_as_slice(&out);
}

struct error *submission_prepare(struct op *op, const struct delivery_service *service,
	struct account_id account, bool checks_author, struct delivery_mail *mail)
{
	struct slice author = mail->sender, header = header_of(mail->content);
	struct buf added = buf_in(&op->arena);
	/* The check, the signature and the next server must all see the same lines. */
	if (!(mail->flags & QUEUE_IS_BINARY))
		mail->content = long_lines_repair(
			&op->arena, submission_fix_line_ends(&op->arena, mail->content, false));
	else if (submission_fix_line_ends(&op->arena, header, false).ptr != header.ptr)
		return op_fail(op, ERR_INVALID, "Header lines must end with CRLF");
	if (checks_author) {
		TRY(submission_check_author(op, service->accounts, account, mail->content));
		if (!author.len)
			TRY(account_address(op, service->accounts, account, &author));
	}
	mail->content = submission_remove_bcc(&op->arena, mail->content);
	mail->submitter = account;

	bool may_sign;
	TRY(inner_server_check_return(op, service->accounts, mail, &may_sign));
	if (!may_sign)
		return NULL;

	mail->content = header_repair(&op->arena, mail->content);
	buf_append(&added, mail->received_by_us);
	buf_append(
		&added, submission_missing_fields(op, mail->content, author, service->server_name));
	mail->received_by_us = buf_as_slice(&added);
	mail->flags |= QUEUE_MAY_SIGN;
	return NULL;
}
