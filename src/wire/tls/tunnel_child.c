/* The child of a tunnel: makes the handshake, and passes bytes until either side closes. */

#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <unistd.h>

#include "base/buf.h"
#include "wire/tls/first_write.h"
#include "wire/tls/tunnel.h"

#define NETWORK CHILD_FIRST_FD
#define PLAIN (CHILD_FIRST_FD + 1)
#define RECORD_SIZE KIB(16)

struct relay {
	struct op *op;
	SSL *ssl;
	bool uses_dane;
	bool is_stopped;    /* the server has closed the channel */
	const char *ending; /* NULL while the connection works */

	struct slice outgoing, incoming; /* read from one side, and not yet written to the other */
	short write_needs, read_needs;   /* the events of the network that OpenSSL waits for */
	bool may_have_more;              /* OpenSSL has bytes that poll(2) cannot see */
	char outgoing_bytes[RECORD_SIZE], incoming_bytes[RECORD_SIZE];
};

static void tell(struct relay *relay, enum tunnel_news news, const char *text)
{
	struct buf message = buf_in(&relay->op->arena);
	buf_u8(&message, news);
	buf_append(&message, slice_from_cstr(text));
	relay->is_stopped |= !child_tell(buf_as_slice(&message));
}

/* Waits for the events, and answers a ping meanwhile. The events are replaced by what has come. */
static void await(struct relay *relay, short *network, short *plain, int timeout_ms)
{
	struct pollfd fds[] = {{.fd = *network ? NETWORK : -1, .events = *network},
		{.fd = *plain ? PLAIN : -1, .events = *plain},
		{.fd = relay->is_stopped ? -1 : CHILD_CHANNEL, .events = POLLIN}};
	(void)poll(fds, ARRAY_SIZE(fds), timeout_ms);
	*network = fds[0].revents;
	*plain = fds[1].revents;

	if (fds[2].revents && child_listen(&relay->op->arena).len)
		tell(relay, TUNNEL_IS_ALIVE, "");
	else if (fds[2].revents)
		relay->is_stopped = true;
}

/* After a call that made no progress: returns the events that it needs, or sets the ending. */
static short judge(struct relay *relay, int result)
{
	const int number = errno, reason = SSL_get_error(relay->ssl, result);
	if (reason == SSL_ERROR_WANT_READ || reason == SSL_ERROR_WANT_WRITE)
		return reason == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT;

	const char *text = ERR_reason_error_string(ERR_peek_last_error());
	if (relay->ending)
		return 0;
	if (reason == SSL_ERROR_SSL)
		relay->ending =
			arena_printf(&relay->op->arena, "TLS error: %s", text ? text : "unknown");
	else
		relay->ending = reason == SSL_ERROR_SYSCALL && number
					? strerror(number)
					: "the peer closed the connection";
	return 0;
}

static void clear_errors(void)
{
	ERR_clear_error();
	errno = 0;
}

/* ---- The handshake ---- */

static bool expect_identity(struct relay *relay, struct slice job)
{
	struct arena *arena = &relay->op->arena;
	struct reader reader = reader_of(job);
	SSL *ssl = relay->ssl;
	relay->uses_dane = reader_u8(&reader);
	const uint64_t name_count = reader_varint(&reader);
	char *name = arena_cstr(arena, reader_slice(&reader));

	if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name))
		return true;
	SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
	if (!SSL_set_tlsext_host_name(ssl, name))
		return false;
	if (!relay->uses_dane)
		return SSL_set1_host(ssl, name);

	if (SSL_dane_enable(ssl, name) <= 0)
		return false;
	for (uint64_t i = 1; i < name_count; i++)
		if (!SSL_add1_host(ssl, arena_cstr(arena, reader_slice(&reader))))
			return false;
	while (reader.rest.len && !reader.failed) {
		const struct slice record = reader_slice(&reader), data = slice_from(record, 3);
		if (SSL_dane_tlsa_add(ssl, (uint8_t)AT(record, 0), (uint8_t)AT(record, 1),
			    (uint8_t)AT(record, 2), (const uint8_t *)data.ptr, data.len) < 0)
			return false;
	}
	return true;
}

/* Returns what is wrong with the peer's certificate, or an empty string. */
static const char *certificate_fault(const struct relay *relay)
{
	const long result = SSL_get_verify_result(relay->ssl);
	if (!SSL_get0_peer_certificate(relay->ssl))
		return "the peer sent no certificate";
	if (result != X509_V_OK)
		return X509_verify_cert_error_string(result);
	/* Had OpenSSL refused every record, it would have fallen back to the CAs. */
	if (relay->uses_dane && SSL_get0_dane_authority(relay->ssl, NULL, NULL) < 0)
		return "no TLSA record matches the certificate";
	return "";
}

static bool shake_hands(struct relay *relay)
{
	while (!relay->is_stopped && !relay->ending) {
		clear_errors();
		const int result = SSL_connect(relay->ssl);
		if (result == 1)
			return true;
		short network = judge(relay, result), plain = 0;
		if (network)
			await(relay, &network, &plain, -1);
	}
	return false;
}

/* ---- Passing bytes ---- */

/* False once the server has closed its end, and all that it wrote has been sent. */
static bool pass_outwards(struct relay *relay)
{
	if (!relay->outgoing.len) {
		const ssize_t len = read(PLAIN, relay->outgoing_bytes, RECORD_SIZE);
		if (len <= 0)
			return len < 0 && errno == EAGAIN;
		relay->outgoing = slice_of(relay->outgoing_bytes, (size_t)len);
	}

	clear_errors();
	const int sent = SSL_write(relay->ssl, relay->outgoing.ptr, (int)relay->outgoing.len);
	if (sent > 0)
		relay->outgoing = SLICE_NONE;
	else
		relay->write_needs = judge(relay, sent);
	return true;
}

/* False if the peer has nothing more at present. */
static bool pass_inwards(struct relay *relay)
{
	if (!relay->incoming.len) {
		clear_errors();
		const int len = SSL_read(relay->ssl, relay->incoming_bytes, RECORD_SIZE);
		relay->may_have_more = len > 0 && SSL_has_pending(relay->ssl);
		relay->read_needs = len > 0 ? POLLIN : judge(relay, len);
		if (len <= 0)
			return false;
		relay->incoming = slice_of(relay->incoming_bytes, (size_t)len);
	}

	/* If the server has closed its end of the plain socket, the bytes are discarded. */
	const ssize_t sent = write(PLAIN, relay->incoming.ptr, relay->incoming.len);
	if (sent > 0 || errno != EAGAIN)
		relay->incoming = sent > 0 ? slice_from(relay->incoming, (size_t)sent) : SLICE_NONE;
	return true;
}

static void pass_bytes(struct relay *relay)
{
	relay->read_needs = POLLIN;
	relay->may_have_more = SSL_has_pending(relay->ssl);
	while (!relay->ending) {
		const bool writes = relay->outgoing.len, reads = !relay->incoming.len;
		short network = (short)((writes ? relay->write_needs : 0) |
					(reads ? relay->read_needs : 0));
		short plain = (short)((writes ? 0 : POLLIN) | (reads ? 0 : POLLOUT));
		await(relay, &network, &plain, reads && relay->may_have_more ? 0 : -1);

		if ((writes ? network : plain) && !pass_outwards(relay)) {
			(void)SSL_shutdown(relay->ssl);
			return;
		}
		if (reads ? network || relay->may_have_more : plain)
			pass_inwards(relay);
	}

	/* A peer that refuses the data may have said why before it closed the connection. */
	while (pass_inwards(relay) && !relay->incoming.len)
		continue;
}

static void run(struct op *op, struct slice setup)
{
	static struct relay relay;
	const struct slice job = child_listen(&op->arena);
	relay.op = op;
	first_write_watch(authorities_context());
	relay.ssl = SSL_new(authorities_context());
	if (!job.len || !relay.ssl || !SSL_set_fd(relay.ssl, NETWORK))
		return;
	SSL_set_read_ahead(relay.ssl, true);

	if (!expect_identity(&relay, job)) {
		relay.ending = "OpenSSL refuses the host's name";
	} else if (shake_hands(&relay)) {
		tell(&relay, TUNNEL_IS_OPEN, certificate_fault(&relay));
		pass_bytes(&relay);
	}
	if (relay.ending)
		tell(&relay,
			first_write_is_missing(NETWORK) ? TUNNEL_CANNOT_BEGIN : TUNNEL_HAS_ENDED,
			relay.ending);
}

CHILD_KIND(tunnel_child, .name = "holdfast-tls", .power = CHILD_USES_SOCKETS,
	.warm_up = authorities_warm_up, .prepare = authorities_prepare, .run = run);
