#include "base/ascii.h"
#include "base/buf.h"
#include "format/text/charset.h"
#include "jobs/migrate/imap/import_private.h"

/* Versions of the encoding, which is stored in a task's row. A new layout needs a new number. */
#define FORM_OAUTH 4
#define FORM_KEEPING_UIDS 3
#define FORM 2
#define FORM_WITHOUT_ACCOUNT 1

struct slice import_request_encode(struct arena *arena, const struct import_request *request)
{
	struct buf out = buf_in(arena);
	buf_u8(&out, request->is_oauth     ? FORM_OAUTH
		     : request->keeps_uids ? FORM_KEEPING_UIDS
					   : FORM);
	buf_slice(&out, request->host);
	buf_u16(&out, request->port);
	buf_u8(&out, (uint8_t)request->security);
	buf_slice(&out, request->ca_pem);
	buf_slice(&out, request->user);
	buf_slice(&out, request->act_as);
	buf_slice(&out, request->password);
	buf_slice(&out, request->into);
	buf_varint(&out, request->pattern_count);
	for (size_t i = 0; i < request->pattern_count; i++)
		buf_slice(&out, request->patterns[i]);
	buf_append(&out, ID_SLICE(request->account));
	if (request->is_oauth)
		buf_u8(&out, request->keeps_uids);
	else if (request->keeps_uids)
		buf_u16(&out, request->pop3_port);
	return buf_as_slice(&out);
}

bool import_request_decode(
	struct arena *arena, struct slice bytes, struct import_request *ret_request)
{
	struct reader reader = reader_of(arena_dup(arena, bytes));
	uint8_t form = reader_u8(&reader);
	if (form < FORM_WITHOUT_ACCOUNT || form > FORM_OAUTH)
		return false;
	*ret_request = (struct import_request){0};
	ret_request->host = reader_slice(&reader);
	ret_request->port = reader_u16(&reader);
	ret_request->security = (enum imap_security)reader_u8(&reader);
	ret_request->ca_pem = reader_slice(&reader);
	ret_request->user = reader_slice(&reader);
	ret_request->act_as = reader_slice(&reader);
	ret_request->password = reader_slice(&reader);
	ret_request->into = reader_slice(&reader);
	uint64_t count = reader_varint(&reader);
	if (reader.failed || count > IMPORT_PATTERNS_MAX || ret_request->security > IMAP_CLEAR)
		return false;
	ret_request->patterns = ARENA_ARRAY(arena, struct slice, count + 1);
	for (uint64_t i = 0; i < count; i++)
		ret_request->patterns[i] = reader_slice(&reader);
	ret_request->pattern_count = (size_t)count;
	if (form >= FORM && !uuid_from_slice(reader_bytes(&reader, sizeof(struct uuid)),
				    &ret_request->account.uuid))
		return false;
	ret_request->is_oauth = form == FORM_OAUTH;
	ret_request->keeps_uids =
		form == FORM_OAUTH ? reader_u8(&reader) : form == FORM_KEEPING_UIDS;
	if (form == FORM_KEEPING_UIDS)
		ret_request->pop3_port = reader_u16(&reader);
	return reader_is_complete(&reader);
}

struct slice import_request_source(struct arena *arena, const struct import_request *request)
{
	struct buf text = buf_in(arena);
	buf_printf(&text, "%s://" SLICE_FMT "@" SLICE_FMT ":%u",
		request->security == IMAP_TLS ? "imaps" : "imap", SLICE_ARG(request->user),
		SLICE_ARG(request->host), request->port);
	if (request->act_as.len)
		buf_printf(&text, " as " SLICE_FMT, SLICE_ARG(request->act_as));
	if (request->into.len)
		buf_printf(&text, " into " SLICE_FMT, SLICE_ARG(request->into));
	return buf_as_slice(&text);
}

/* Accepts a host name or an IP address, without any character that is special in a URL. */
static bool is_host(struct slice host)
{
	for (size_t i = 0; i < host.len; i++)
		if (!ascii_is_digit(AT(host, i)) && !ascii_is_alpha(AT(host, i)) &&
			!strchr(".-_:", AT(host, i)))
			return false;
	return host.len != 0 && host.len <= 255;
}

/* The text goes into commands, so it must be UTF-8 without control characters. */
static bool is_line(struct slice text)
{
	return !ascii_has_control(text) && utf8_is_valid(text);
}

struct error *import_request_check(struct op *op, const struct import_request *request)
{
	if (!is_host(request->host))
		return op_fail(op, ERR_INVALID, "the host is not a valid name or address");
	if (!request->port)
		return op_fail(op, ERR_INVALID, "the port must not be 0");
	if (!request->user.len || !is_line(request->user) || !is_line(request->act_as) ||
		!is_line(request->password))
		return op_fail(op, ERR_INVALID,
			"the user and password must be UTF-8 without control characters");
	if (request->is_oauth && (request->act_as.len || request->pop3_port))
		return op_fail(op, ERR_INVALID,
			"an access token works only for IMAP, and the user must name the mailbox");
	if (request->ca_pem.len > IMPORT_CA_MAX)
		return op_fail(op, ERR_INVALID, "the certificates have more than %zu bytes",
			IMPORT_CA_MAX);
	if (request->ca_pem.len &&
		(memchr(request->ca_pem.ptr, 0, request->ca_pem.len) ||
			slice_find(request->ca_pem, SLICE("-----BEGIN CERTIFICATE-----")) ==
				request->ca_pem.len))
		return op_fail(op, ERR_INVALID, "the certificates are not in the PEM format");
	if (request->ca_pem.len && request->security == IMAP_CLEAR)
		return op_fail(op, ERR_INVALID, "certificates cannot be used without TLS");
	if (request->pattern_count > IMPORT_PATTERNS_MAX)
		return op_fail(op, ERR_INVALID, "more than %d patterns", IMPORT_PATTERNS_MAX);
	return NULL;
}
