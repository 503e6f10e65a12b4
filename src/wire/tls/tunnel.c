#include "wire/tls/tunnel.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/shortage.h"

#define PING_TIMEOUT_MS 5000

static struct slice encode_peer(struct arena *arena, const struct tunnel_peer *peer)
{
	struct buf out = buf_in(arena);
	buf_u8(&out, peer->uses_dane);
	buf_varint(&out, peer->name_count);
	for (size_t i = 0; i < peer->name_count; i++)
		buf_slice(&out, slice_from_cstr(peer->names[i]));
	for (size_t i = 0; i < peer->tlsa_count; i++)
		buf_slice(&out, peer->tlsa[i]);
	return buf_as_slice(&out);
}

/* Records why the tunnel has ended, for later calls, and returns that as an error. */
static struct error *end(
	struct op *op, struct tunnel *tunnel, enum error_kind kind, const char *cause)
{
	tunnel->ending_kind = kind;
	(void)snprintf(tunnel->ending, sizeof(tunnel->ending), "%s", *cause ? cause : "TLS error");
	return op_fail(op, kind, "%s", tunnel->ending);
}

static struct error *blame(struct op *op, struct tunnel *tunnel, const char *what)
{
	return end(op, tunnel, ERR_INTERNAL, child_blame(op, &tunnel->child, what)->message);
}

struct error *tunnel_open(
	struct op *op, const struct tunnel_peer *peer, int *socket, struct tunnel *ret_tunnel)
{
	int ends[2];
	*ret_tunnel = (struct tunnel){0};
	if (!spare_socket_pair(SOCK_STREAM | SOCK_NONBLOCK, ends))
		return op_fail(op, ERR_INTERNAL, "socketpair: %m");

	const struct child_request request = {
		&tunnel_child, authorities_encode(peer->ca_file), {*socket, ends[1]}, 2};
	struct error *err = child_start(op, &request, &ret_tunnel->child);
	close(ends[1]);
	close(*socket);
	*socket = ends[0];
	TRY(error_reclassify(err, ERR_INTERNAL));

	return child_send(&ret_tunnel->child, encode_peer(&op->arena, peer))
		       ? NULL
		       : blame(op, ret_tunnel, "does not take its job");
}

enum tunnel_news tunnel_news_decode(
	struct arena *arena, struct slice message, const char **ret_text)
{
	struct reader reader = reader_of(message);
	const uint8_t news = reader_u8(&reader);
	*ret_text = child_text(arena, reader.rest);
	return news <= TUNNEL_CANNOT_BEGIN ? (enum tunnel_news)news : TUNNEL_MALFORMED;
}

/* Receives the child's next message. A message that the tunnel has ended becomes an error. */
static struct error *hear(
	struct op *op, struct tunnel *tunnel, enum tunnel_news *ret_news, const char **ret_text)
{
	struct slice message;
	struct error *err = child_receive(op, &tunnel->child, PING_TIMEOUT_MS, &message);
	if (err)
		return err->kind == ERR_TIMEOUT ? blame(op, tunnel, "does not respond")
						: end(op, tunnel, ERR_INTERNAL, err->message);

	*ret_news = tunnel_news_decode(&op->arena, message, ret_text);
	if (*ret_news == TUNNEL_MALFORMED)
		return blame(op, tunnel, "has sent a malformed reply");
	if (*ret_news == TUNNEL_CANNOT_BEGIN)
		return blame(op, tunnel, arena_printf(&op->arena, "cannot begin: %s", *ret_text));
	return *ret_news == TUNNEL_HAS_ENDED ? end(op, tunnel, ERR_UNAVAILABLE, *ret_text) : NULL;
}

struct error *tunnel_verdict(struct op *op, struct tunnel *tunnel, const char **ret_fault)
{
	enum tunnel_news news = TUNNEL_MALFORMED;
	const char *text = "";
	TRY(hear(op, tunnel, &news, &text));
	if (news != TUNNEL_IS_OPEN)
		return blame(op, tunnel, "has sent a malformed reply");
	*ret_fault = *text ? text : NULL;
	return NULL;
}

struct error *tunnel_explain(struct op *op, struct tunnel *tunnel, struct error *err)
{
	if (!err || err->kind == ERR_CANCELLED)
		return err;
	if (*tunnel->ending)
		return op_fail(op, tunnel->ending_kind, "%s", tunnel->ending);

	/* The ping shows whether the child still runs. If it has ended, its last message has the
	 * cause, and the lack of one means that the child has failed. */
	enum tunnel_news news = TUNNEL_MALFORMED;
	const char *text;
	(void)child_send(&tunnel->child, SLICE("ping"));
	TRY(hear(op, tunnel, &news, &text));
	/* A working child reports the cause before it closes the plain socket, so a closed socket
	 * without a report is the child's failure. */
	return err->kind == ERR_TIMEOUT ? err : blame(op, tunnel, "has closed its socket");
}
