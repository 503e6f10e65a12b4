/* A connection to a milter. */

#include "wire/milter/link.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/host.h"
#include "base/socket_wait.h"

bool milter_address_parse(
	struct arena *arena, struct slice text, struct milter_address *ret_address)
{
	*ret_address = (struct milter_address){0};
	if (slice_starts_with(text, SLICE("unix:"))) {
		struct slice path = slice_from(text, strlen("unix:"));
		ret_address->path = arena_cstr(arena, path);
		return slice_starts_with(path, SLICE("/")) &&
		       path.len < sizeof((struct sockaddr_un){0}.sun_path);
	}
	if (slice_starts_with(text, SLICE("inet:")))
		text = slice_from(text, strlen("inet:"));
	struct host_port parts;
	if (!host_port_parse(text, &parts) || !parts.port)
		return false;
	ret_address->host = arena_cstr(arena, parts.host);
	ret_address->port = arena_printf(arena, "%u", parts.port);
	return parts.has_brackets ||
	       (parts.host.len && slice_find_char(parts.host, ':') == parts.host.len);
}

static struct error *lost(struct op *op, int number)
{
	return op_fail(op, ERR_UNAVAILABLE, "%s",
		number ? strerror(number) : "the milter closed the connection");
}

/* A Unix socket with a full backlog fails at once unless connect() may block, so the socket is a
 * blocking one, with a timeout. */
static struct error *connect_to(
	struct op *op, struct milter_link *link, const struct sockaddr *address, socklen_t length)
{
	uint64_t left_ns = op_time_left_ns(op);
	uint64_t us = MIN_OF(link->timeout_ns, left_ns) / 1000 + 1;
	const struct timeval timeout = {(time_t)(us / US_PER_S), (suseconds_t)(us % US_PER_S)};
	const int on = 1;
	link->fd = socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (link->fd < 0)
		return lost(op, errno);
	if (!setsockopt(link->fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) &&
		(address->sa_family == AF_UNIX ||
			!setsockopt(link->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on))) &&
		!connect(link->fd, address, length))
		return NULL;
	int number = errno;
	close(link->fd);
	return lost(op, number == EINPROGRESS || number == EAGAIN ? ETIMEDOUT : number);
}

struct error *milter_link_open(struct op *op, const struct milter_address *address,
	uint64_t timeout_ns, struct milter_link *ret_link)
{
	*ret_link = (struct milter_link){.fd = -1, .timeout_ns = timeout_ns};
	if (address->path) {
		struct sockaddr_un local = {.sun_family = AF_UNIX};
		memcpy(local.sun_path, address->path, strlen(address->path));
		return connect_to(op, ret_link, (const struct sockaddr *)&local, sizeof(local));
	}
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
	struct addrinfo *found;
	int failure = getaddrinfo(address->host, address->port, &hints, &found);
	if (failure)
		return op_fail(op, ERR_UNAVAILABLE, "%s", gai_strerror(failure));
	const struct addrinfo *info = found;
	struct error *err;
	do {
		err = connect_to(op, ret_link, info->ai_addr, info->ai_addrlen);
		info = info->ai_next;
	} while (err && info);
	freeaddrinfo(found);
	return err;
}

static struct error *send_all(struct op *op, const struct milter_link *link, struct slice bytes)
{
	struct socket_wait wait = socket_wait_begin(op, link->timeout_ns);
	while (bytes.len) {
		ssize_t sent = send(link->fd, bytes.ptr, bytes.len, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (sent >= 0)
			bytes = slice_from(bytes, (size_t)sent);
		else if (errno == EAGAIN || errno == EINTR)
			TRY(socket_wait_for(op, &wait, link->fd, POLLOUT, -1));
		else
			return lost(op, errno);
	}
	return NULL;
}

struct error *milter_link_send(
	struct op *op, const struct milter_link *link, char command, struct slice data)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct buf packet = buf_in(&op->arena);
	buf_u32(&packet, (uint32_t)data.len + 1);
	buf_append_char(&packet, command);
	buf_append(&packet, data);
	return op_release(op, mark, send_all(op, link, buf_as_slice(&packet)));
}

/* Reads exactly `length` bytes. It checks the deadline before each read, so that a milter that
 * never pauses times out too. */
static struct error *receive(struct op *op, const struct milter_link *link, char *into,
	size_t length, struct socket_wait *wait)
{
	for (size_t done = 0; done < length;) {
		TRY(socket_wait_for(op, wait, link->fd, POLLIN, -1));
		ssize_t got = recv(link->fd, into + done, length - done, MSG_DONTWAIT);
		if (got > 0)
			done += (size_t)got;
		else if (!got || (errno != EAGAIN && errno != EINTR))
			return lost(op, got ? errno : 0);
	}
	return NULL;
}

struct error *milter_link_read(
	struct op *op, const struct milter_link *link, struct milter_reply *ret_reply)
{
	struct arena_mark mark = arena_mark(&op->arena);
	for (;;) {
		struct socket_wait wait = socket_wait_begin(op, link->timeout_ns);
		char head[4];
		TRY(receive(op, link, head, sizeof(head), &wait));
		struct reader reader = reader_of(slice_of(head, sizeof(head)));
		uint32_t length = reader_u32(&reader);
		if (!length || length > MILTER_PACKET_MAX)
			return op_fail(op, ERR_UNAVAILABLE,
				"invalid packet length %u; check that this is a milter", length);
		char *packet = arena_alloc_raw(&op->arena, length);
		TRY(receive(op, link, packet, length, &wait));
		if (!milter_reply_parse(slice_of(packet, length), ret_reply))
			return op_fail(op, ERR_UNAVAILABLE, "malformed packet of type 0x%02x",
				(uint8_t)packet[0]);
		if (ret_reply->code != MILTER_PROGRESS)
			return NULL;
		arena_release(&op->arena, mark);
	}
}

void milter_link_close(const struct milter_link *link)
{
	(void)send(link->fd, "\0\0\0\1Q", 5, MSG_NOSIGNAL | MSG_DONTWAIT);
	close(link->fd);
}
