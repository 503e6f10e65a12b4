/* A client's connection to an SMTP server. */

#include "wire/smtp/link.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/shortage.h"
#include "base/socket_wait.h"

#define OUTPUT_SIZE KIB(16) /* one TLS record */
#define BLOCK_SIZE KIB(64)  /* must be sent within one timeout */

struct smtp_link {
	int fd, cancel_fd;
	SSL *ssl;             /* for TLS in this process */
	struct tunnel tunnel; /* for TLS in a child; `fd` then carries the plain bytes */
	uint64_t timeout_ns;
	size_t input_start, input_end, output_length;
	char input[SMTP_RESPONSE_MAX];
	char output[OUTPUT_SIZE];
};

/* Asks the tunnel for the cause of an error, because its socket does not show whether the peer or
 * the child has failed. */
static struct error *explain(struct op *op, struct smtp_link *link, struct error *err)
{
	return link->tunnel.child.kind ? tunnel_explain(op, &link->tunnel, err) : err;
}

static struct error *wait_for(
	struct op *op, struct smtp_link *link, short events, struct socket_wait *wait)
{
	return explain(op, link, socket_wait_for(op, wait, link->fd, events, link->cancel_fd));
}

static struct error *lost(struct op *op, int number)
{
	return op_fail(op, ERR_UNAVAILABLE, "%s",
		number ? strerror(number) : "the peer closed the connection");
}

/* After a call that made no progress: waits until it can be repeated, or explains the failure. */
static struct error *await(struct op *op, struct smtp_link *link, ssize_t result, short events,
	struct socket_wait *wait)
{
	int number = errno;
	if (!link->ssl) {
		if (result < 0 && (number == EAGAIN || number == EINTR))
			return wait_for(op, link, events, wait);
		return explain(op, link, lost(op, result < 0 ? number : 0));
	}
	int reason = SSL_get_error(link->ssl, (int)result);
	if (reason == SSL_ERROR_WANT_READ || reason == SSL_ERROR_WANT_WRITE)
		return wait_for(op, link, reason == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT, wait);
	const char *text = ERR_reason_error_string(ERR_peek_last_error());
	ERR_clear_error();
	if (reason == SSL_ERROR_SSL)
		return op_fail(op, ERR_UNAVAILABLE, "TLS error: %s", text ? text : "unknown");
	return lost(op, reason == SSL_ERROR_SYSCALL ? number : 0);
}

static socklen_t address_size(const union smtp_socket_address *address)
{
	return address->any.sa_family == AF_INET ? sizeof(address->v4) : sizeof(address->v6);
}

static struct error *connect_socket(
	struct op *op, struct smtp_link *link, const struct smtp_link_options *options)
{
	int on = 1;
	if (!descriptor_is_spare(link->fd) ||
		setsockopt(link->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)))
		return lost(op, errno);
	if (options->source.any.sa_family != AF_UNSPEC &&
		bind(link->fd, &options->source.any, address_size(&options->source)))
		return op_fail(op, ERR_UNAVAILABLE, "the source address cannot be used: %s",
			strerror(errno));
	if (connect(link->fd, &options->address.any, address_size(&options->address)) &&
		errno != EINPROGRESS)
		return lost(op, errno);
	struct socket_wait wait = socket_wait_begin(op, options->connect_timeout_ns);
	TRY(wait_for(op, link, POLLOUT, &wait));
	int failure = 0;
	socklen_t size = sizeof(failure);
	if (getsockopt(link->fd, SOL_SOCKET, SO_ERROR, &failure, &size))
		failure = errno;
	return failure ? lost(op, failure) : NULL;
}

struct error *smtp_link_open(
	struct op *op, const struct smtp_link_options *options, struct smtp_link **ret_link)
{
	struct smtp_link *link = HEAP_NEW(struct smtp_link);
	link->cancel_fd = options->cancel_fd;
	link->timeout_ns = options->timeout_ns;
	link->fd = socket(
		options->address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	struct error *err = connect_socket(op, link, options);
	if (err)
		smtp_link_close(link, false);
	else
		*ret_link = link;
	return err;
}

/* Plain text that was injected after STARTTLS must not pass for a protected reply. */
static struct error *end_plain_text(struct op *op, struct smtp_link *link)
{
	const bool has_input = smtp_link_has_input(link);
	link->input_start = link->input_end;
	return has_input ? op_fail(op, ERR_UNAVAILABLE, "the peer sent data before the handshake")
			 : NULL;
}

struct error *smtp_link_start_tunnel(struct op *op, struct smtp_link *link,
	const struct tunnel_peer *peer, const char **ret_fault)
{
	TRY(end_plain_text(op, link));
	TRY(tunnel_open(op, peer, &link->fd, &link->tunnel));

	struct socket_wait wait = socket_wait_begin(op, link->timeout_ns);
	TRY(explain(op, link,
		socket_wait_for(op, &wait, link->tunnel.child.channel, POLLIN, link->cancel_fd)));
	return tunnel_verdict(op, &link->tunnel, ret_fault);
}

struct error *smtp_link_start_tls(struct op *op, struct smtp_link *link, SSL *ssl)
{
	struct error *err = end_plain_text(op, link);
	link->ssl = ssl;
	TRY(err);
	if (!SSL_set_fd(ssl, link->fd))
		return op_fail(op, ERR_INTERNAL, "OpenSSL is out of memory");
	struct socket_wait wait = socket_wait_begin(op, link->timeout_ns);
	for (;;) {
		ERR_clear_error();
		errno = 0;
		int result = SSL_connect(ssl);
		if (result == 1)
			return NULL;
		TRY(await(op, link, result, POLLIN, &wait));
	}
}

static ssize_t send_some(struct smtp_link *link, struct slice bytes)
{
	if (!link->ssl)
		return send(link->fd, bytes.ptr, bytes.len, MSG_NOSIGNAL);
	ERR_clear_error();
	errno = 0;
	return SSL_write(link->ssl, bytes.ptr, (int)bytes.len);
}

static struct error *send_block(struct op *op, struct smtp_link *link, struct slice bytes)
{
	struct socket_wait wait = socket_wait_begin(op, link->timeout_ns);
	while (bytes.len) {
		ssize_t sent = send_some(link, bytes);
		if (sent > 0)
			bytes = slice_from(bytes, (size_t)sent);
		else
			TRY(await(op, link, sent, POLLOUT, &wait));
	}
	return NULL;
}

struct error *smtp_link_flush(struct op *op, struct smtp_link *link)
{
	size_t length = link->output_length;
	link->output_length = 0;
	return length ? send_block(op, link, slice_of(link->output, length)) : NULL;
}

struct error *smtp_link_write(struct op *op, struct smtp_link *link, struct slice bytes)
{
	if (bytes.len > OUTPUT_SIZE - link->output_length)
		TRY(smtp_link_flush(op, link));
	for (; bytes.len > OUTPUT_SIZE; bytes = slice_from(bytes, BLOCK_SIZE))
		TRY(send_block(op, link, slice_range(bytes, 0, BLOCK_SIZE)));
	COPY_BYTES(link->output + link->output_length, OUTPUT_SIZE - link->output_length, bytes);
	link->output_length += bytes.len;
	return NULL;
}

static struct error *receive(struct op *op, struct smtp_link *link, struct socket_wait *wait)
{
	link->input_end -= link->input_start;
	memmove(link->input, link->input + link->input_start, link->input_end);
	link->input_start = 0;
	char *free_space = link->input + link->input_end;
	size_t room = sizeof(link->input) - link->input_end;
	/* A reply is rarely there yet, and a peer that never pauses must meet the deadline too. */
	if (!link->ssl || !SSL_has_pending(link->ssl))
		TRY(wait_for(op, link, POLLIN, wait));
	for (;;) {
		if (link->ssl)
			ERR_clear_error();
		errno = 0;
		ssize_t got = link->ssl ? SSL_read(link->ssl, free_space, (int)room)
					: recv(link->fd, free_space, room, 0);
		if (got > 0) {
			link->input_end += (size_t)got;
			return NULL;
		}
		TRY(await(op, link, got, POLLIN, wait));
	}
}

struct error *smtp_link_read_within(struct op *op, struct smtp_link *link, uint64_t timeout_ns,
	uint64_t grace_ns, struct smtp_response *ret_response)
{
	struct socket_wait wait = socket_wait_begin(op, timeout_ns);
	wait.grace_ns = grace_ns;
	for (;;) {
		struct slice input = slice_of(
			link->input + link->input_start, link->input_end - link->input_start);
		switch (smtp_response_parse(input, ret_response)) {
		case SMTP_COMPLETE:
			link->input_start += ret_response->raw.len;
			return NULL;
		case SMTP_MALFORMED:
			input = smtp_printable(&op->arena, slice_trim(slice_range(input, 0, 100)));
			return op_fail(op, ERR_UNAVAILABLE, "malformed reply \"" SLICE_FMT "\"",
				SLICE_ARG(input));
		case SMTP_TOO_LONG:
			return op_fail(op, ERR_UNAVAILABLE, "the reply is longer than %zu bytes",
				SMTP_RESPONSE_MAX);
		case SMTP_INCOMPLETE:
			TRY(receive(op, link, &wait));
		}
	}
}

struct error *smtp_link_read(
	struct op *op, struct smtp_link *link, struct smtp_response *ret_response)
{
	TRY(smtp_link_flush(op, link));
	return smtp_link_read_within(op, link, link->timeout_ns, 0, ret_response);
}

struct error *smtp_link_read_bytes(struct op *op, struct smtp_link *link, struct slice *ret_bytes)
{
	TRY(smtp_link_flush(op, link));
	struct socket_wait wait = socket_wait_begin(op, link->timeout_ns);
	if (link->input_start == link->input_end)
		TRY(receive(op, link, &wait));
	*ret_bytes = slice_of(link->input + link->input_start, link->input_end - link->input_start);
	link->input_start = link->input_end;
	return NULL;
}

int smtp_link_detach(struct smtp_link *link, SSL **ret_ssl)
{
	int fd = link->fd;
	*ret_ssl = link->ssl;
	free(link);
	return fd;
}

bool smtp_link_has_input(const struct smtp_link *link)
{
	struct slice input =
		slice_of(link->input + link->input_start, link->input_end - link->input_start);
	return slice_trim(input).len || (link->ssl && SSL_pending(link->ssl));
}

void smtp_link_close(struct smtp_link *link, bool sends_quit)
{
	if (!link)
		return;
	/* No mail depends on QUIT, so it is sent once and its reply is not awaited. */
	if (sends_quit && send_some(link, SLICE("QUIT\r\n")) > 0 && link->ssl)
		(void)SSL_shutdown(link->ssl);
	SSL_free(link->ssl);
	ERR_clear_error();
	if (link->fd >= 0)
		close(link->fd);
	child_stop(&link->tunnel.child);
	free(link);
}
