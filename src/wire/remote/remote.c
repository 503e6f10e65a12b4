/* Connects, verifies the certificate, and reads lines. */

#include "wire/remote/remote_private.h"

#include <netdb.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/lexer.h"
#include "base/tls_client.h"

/* The limit is large, because a POP3 server sends a message's lines as they are, however long. */
#define LINE_MAX_BYTES MIB(64)
#define LITERAL_MAX_BYTES MIB(16)

struct error *remote_trust_new(struct op *op, struct slice ca_pem, SSL_CTX **ret_trust)
{
	SSL_CTX *trust = tls_client_context_new();
	if (!trust)
		return op_fail(op, ERR_INTERNAL, "OpenSSL is out of memory");
	SSL_CTX_set_verify(trust, SSL_VERIFY_PEER, NULL);
	X509_STORE_set_flags(SSL_CTX_get_cert_store(trust), X509_V_FLAG_PARTIAL_CHAIN);
	bool has_some = !ca_pem.len && SSL_CTX_set_default_verify_paths(trust);
	BIO *pem = ca_pem.len ? BIO_new_mem_buf(ca_pem.ptr, (int)ca_pem.len) : NULL;
	for (X509 *one; pem && (one = PEM_read_bio_X509(pem, NULL, NULL, NULL)); X509_free(one))
		has_some |= X509_STORE_add_cert(SSL_CTX_get_cert_store(trust), one) == 1;
	BIO_free(pem);
	ERR_clear_error();
	if (!has_some) {
		SSL_CTX_free(trust);
		return op_fail(op, ERR_INVALID, "there is no certificate in the PEM format");
	}
	*ret_trust = trust;
	return NULL;
}

struct error *remote_start_tls(
	struct op *op, struct remote *remote, const struct remote_login *login)
{
	const char *host = arena_cstr(&op->arena, login->address.host);
	/* Text that was injected after STARTTLS must not pass for a protected reply. */
	if (remote->used < remote->input.len)
		return op_fail(op, ERR_UNAVAILABLE, "it sent data before the handshake");
	/* Capabilities from before the handshake are not protected either (RFC 9051 6.2.1). */
	remote->capabilities.len = 0;
	SSL *ssl = SSL_new(login->trust);
	if (!ssl || !tls_client_expect_host(ssl, host)) {
		SSL_free(ssl);
		return op_fail(op, ERR_INTERNAL, "cannot prepare TLS");
	}
	struct error *err = smtp_link_start_tls(op, remote->link, ssl);
	long verdict = SSL_get_verify_result(ssl);
	if (verdict != X509_V_OK)
		return op_fail(op, ERR_UNAVAILABLE, "its certificate is not trusted: %s",
			X509_verify_cert_error_string(verdict));
	return err;
}

static struct error *connect_to(
	struct op *op, struct remote *remote, const struct remote_login *login)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
	struct addrinfo *found;
	struct error *err = NULL;
	int result = getaddrinfo(arena_cstr(&op->arena, login->address.host),
		arena_printf(&op->arena, "%u", login->address.port), &hints, &found);
	if (result)
		return op_fail(op, ERR_UNAVAILABLE, "%s", gai_strerror(result));
	for (const struct addrinfo *one = found; one && !remote->link; one = one->ai_next) {
		struct smtp_link_options options = {.cancel_fd = -1,
			.connect_timeout_ns = login->timeout_ms * NS_PER_MS,
			.timeout_ns = login->timeout_ms * NS_PER_MS};
		memcpy(&options.address, one->ai_addr,
			MIN_OF(one->ai_addrlen, sizeof(options.address)));
		err = smtp_link_open(op, &options, &remote->link);
	}
	freeaddrinfo(found);
	TRY(err);
	return login->address.security == IMAP_TLS ? remote_start_tls(op, remote, login) : NULL;
}

struct error *remote_open(
	struct op *op, const struct remote_login *login, struct remote **ret_remote)
{
	struct remote *remote = HEAP_NEW(struct remote);
	*remote = (struct remote){.input = buf_heap(), .capabilities = buf_heap()};
	struct error *err = connect_to(op, remote, login);
	if (!err)
		err = remote_log_in(op, remote, login);
	if (!err) {
		*ret_remote = remote;
		return NULL;
	}
	remote_close(remote);
	return op_fail(op, err->kind == ERR_DENIED ? ERR_DENIED : ERR_UNAVAILABLE,
		"cannot log in to " SLICE_FMT ":%u: %s", SLICE_ARG(login->address.host),
		login->address.port, err->message);
}

void remote_close(struct remote *remote)
{
	if (!remote)
		return;
	smtp_link_close(remote->link, false);
	buf_done(&remote->input);
	buf_done(&remote->capabilities);
	free(remote);
}

struct slice remote_capabilities(const struct remote *remote)
{
	return buf_as_slice(&remote->capabilities);
}

static struct slice unread(const struct remote *remote)
{
	return slice_from(buf_as_slice(&remote->input), remote->used);
}

int remote_detach(
	struct arena *arena, struct remote *remote, SSL **ret_ssl, struct slice *ret_unread)
{
	int fd = smtp_link_detach(remote->link, ret_ssl);
	*ret_unread = arena_dup(arena, unread(remote));
	remote->link = NULL;
	remote_close(remote);
	return fd;
}

struct error *remote_send(struct op *op, struct remote *remote, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	const char *line = arena_vprintf(&op->arena, format, arguments);
	va_end(arguments);
	TRY(smtp_link_write(op, remote->link, slice_from_cstr(line)));
	return smtp_link_write(op, remote->link, SLICE("\r\n"));
}

static struct error *read_more(struct op *op, struct remote *remote)
{
	struct slice bytes, rest = unread(remote);
	if (rest.len && remote->used)
		COPY_BYTES(remote->input.ptr, remote->input.len, rest);
	remote->input.len = rest.len;
	remote->used = 0;
	TRY(smtp_link_read_bytes(op, remote->link, &bytes));
	buf_append(&remote->input, bytes);
	return NULL;
}

struct error *remote_read_line(struct op *op, struct remote *remote, struct slice *ret_line)
{
	size_t end = 0;
	while ((end += slice_find_char(slice_from(unread(remote), end), '\n')) ==
		unread(remote).len) {
		if (end > LINE_MAX_BYTES)
			return op_fail(op, ERR_INVALID, "the server sent a line that is too long");
		TRY(read_more(op, remote));
	}
	*ret_line = slice_range(unread(remote), 0, end);
	ret_line->len -= slice_ends_with(*ret_line, SLICE("\r"));
	remote->used += end + 1;
	return NULL;
}

struct error *remote_read_sieve(struct op *op, struct remote *remote, struct sieve_line *ret_line)
{
	struct slice line;
	TRY(remote_read_line(op, remote, &line));
	if (!sieve_line_parse(&op->arena, arena_dup(&op->arena, line), ret_line) ||
		ret_line->literal_size > LITERAL_MAX_BYTES)
		return op_fail(op, ERR_INVALID, "the server sent an invalid ManageSieve response");
	if (!ret_line->has_literal)
		return NULL;
	while (unread(remote).len < ret_line->literal_size)
		TRY(read_more(op, remote));
	bool is_first = ret_line->status == SIEVE_LINE_DATA && !ret_line->string.ptr;
	if (is_first)
		ret_line->string = arena_dup(
			&op->arena, slice_range(unread(remote), 0, ret_line->literal_size));
	remote->used += ret_line->literal_size;
	TRY(remote_read_line(op, remote, &line));
	if (is_first)
		ret_line->rest = arena_dup(&op->arena, slice_trim(line));
	return NULL;
}

const char *remote_quote(struct arena *arena, struct slice text)
{
	struct buf quoted = buf_in(arena);
	lex_append_quoted(&quoted, text);
	return arena_cstr(arena, buf_as_slice(&quoted));
}
