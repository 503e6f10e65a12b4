#pragma once

/* A client's connection to an SMTP server. Calls block, on a non-blocking socket, until a timeout,
 * the operation's deadline (both ERR_TIMEOUT) or cancellation (ERR_CANCELLED). After any error the
 * link can only be closed, though a reply may still be read after a failed write. */

#include <netinet/in.h>
#include <openssl/ssl.h>

#include "base/op.h"
#include "wire/smtp/response.h"
#include "wire/tls/tunnel.h"

union smtp_socket_address {
	struct sockaddr any; /* AF_UNSPEC: none */
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

struct smtp_link;

struct smtp_link_options {
	union smtp_socket_address address, source;
	uint64_t connect_timeout_ns;
	uint64_t timeout_ns; /* for the handshake, a reply, or a block of data */
	int cancel_fd;       /* cancels every wait once it is readable */
};

MUST_CHECK struct error *smtp_link_open(
	struct op *op, const struct smtp_link_options *options, struct smtp_link **ret_link);

/* Starts TLS in a confined child. *ret_fault says what is wrong with the certificate, or is NULL.
 * From this call on, ERR_INTERNAL means that the child has failed, and not the peer. */
MUST_CHECK struct error *smtp_link_start_tunnel(struct op *op, struct smtp_link *link,
	const struct tunnel_peer *peer, const char **ret_fault);

/* Starts TLS in this process, for the operator's own servers. Takes `ssl`, also on failure. The
 * caller checks the result of the verification. */
MUST_CHECK struct error *smtp_link_start_tls(struct op *op, struct smtp_link *link, SSL *ssl);

/* Small writes are buffered until the next flush or read. */
MUST_CHECK struct error *smtp_link_write(struct op *op, struct smtp_link *link, struct slice bytes);

/* After a failure, the last byte has certainly not been sent. */
MUST_CHECK struct error *smtp_link_flush(struct op *op, struct smtp_link *link);

/* Flushes, and reads one reply, which is valid until the next read. */
MUST_CHECK struct error *smtp_link_read(
	struct op *op, struct smtp_link *link, struct smtp_response *ret_response);

/* Reads without flushing, and goes on waiting for `grace_ns` after cancellation. */
MUST_CHECK struct error *smtp_link_read_within(struct op *op, struct smtp_link *link,
	uint64_t timeout_ns, uint64_t grace_ns, struct smtp_response *ret_response);

/* For other line protocols: flushes, and returns some bytes, which are valid until the next read.
 */
MUST_CHECK struct error *smtp_link_read_bytes(
	struct op *op, struct smtp_link *link, struct slice *ret_bytes);

/* Frees a link without a tunnel, and leaves its socket and its TLS state, or NULL, to the caller.
 */
int smtp_link_detach(struct smtp_link *link, SSL **ret_ssl);

/* True if more than blank lines has been received after the last reply. */
bool smtp_link_has_input(const struct smtp_link *link);

/* Discards buffered output and never blocks. Send QUIT only where the server expects a command.
 * `link` may be NULL. */
void smtp_link_close(struct smtp_link *link, bool sends_quit);
