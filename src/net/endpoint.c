/* Parses and resolves listen addresses. */

#include "net/endpoint.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/host.h"
#include "net/unix_socket.h"

/* Checks the port first, because getaddrinfo accepts any number and truncates it to 16 bits. */
static struct error *resolve(struct op *op, struct slice text, struct addrinfo **ret_found)
{
	struct host_port parts;
	if (!host_port_parse(text, &parts))
		return op_fail(op, ERR_INVALID,
			"\"" SLICE_FMT "\" is not address:port with a port up to 65535",
			SLICE_ARG(text));
	const struct slice host = parts.host;
	const struct addrinfo hints = {
		.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE | AI_NUMERICSERV};
	int failed = getaddrinfo(
		host.len && !slice_equal(host, SLICE("*")) ? arena_cstr(&op->arena, host) : NULL,
		arena_printf(&op->arena, "%u", parts.port), &hints, ret_found);
	if (failed)
		return op_fail(op, ERR_INVALID, "listen on " SLICE_FMT ": %s", SLICE_ARG(text),
			gai_strerror(failed));
	return NULL;
}

static struct error *add_endpoints(struct op *op, struct slice text, struct buf *endpoints)
{
	struct endpoint endpoint = {.text = arena_cstr(&op->arena, text)};
	struct slice path = unix_socket_path(text);
	if (path.ptr) {
		endpoint.path = arena_cstr(&op->arena, path);
		buf_append(endpoints, slice_of(&endpoint, sizeof(endpoint)));
		return unix_socket_check(op, endpoint.path);
	}
	struct addrinfo *found = NULL;
	TRY(resolve(op, text, &found));
	for (const struct addrinfo *info = found; info; info = info->ai_next) {
		memcpy(&endpoint.address, info->ai_addr, info->ai_addrlen);
		endpoint.address_len = info->ai_addrlen;
		buf_append(endpoints, slice_of(&endpoint, sizeof(endpoint)));
	}
	freeaddrinfo(found);
	return NULL;
}

struct error *endpoints_resolve(
	struct op *op, const char *addresses, struct endpoint **ret_endpoints, size_t *ret_count)
{
	struct buf endpoints = buf_in(&op->arena);
	struct slice rest = slice_from_cstr(addresses), text;
	*ret_count = 0;
	while (slice_split(&rest, ',', &text))
		if (slice_trim(text).len)
			TRY(add_endpoints(op, slice_trim(text), &endpoints));
	*ret_endpoints = (struct endpoint *)(void *)endpoints.ptr;
	*ret_count = endpoints.len / sizeof(struct endpoint);
	return NULL;
}

/* Port 0 asks for any free port. IPv6 listeners do not take IPv4 connections. */
bool endpoints_collide(const struct endpoint *a, const struct endpoint *b)
{
	if (a->path || b->path)
		return a->path && b->path && strcmp(a->path, b->path) == 0;
	if (a->address.ss_family != b->address.ss_family)
		return false;
	if (a->address.ss_family == AF_INET) {
		const struct sockaddr_in *x = (const void *)&a->address;
		const struct sockaddr_in *y = (const void *)&b->address;
		return x->sin_port && x->sin_port == y->sin_port &&
		       (!x->sin_addr.s_addr || !y->sin_addr.s_addr ||
			       x->sin_addr.s_addr == y->sin_addr.s_addr);
	}
	const struct sockaddr_in6 *x = (const void *)&a->address;
	const struct sockaddr_in6 *y = (const void *)&b->address;
	return x->sin6_port && x->sin6_port == y->sin6_port &&
	       (IN6_IS_ADDR_UNSPECIFIED(&x->sin6_addr) || IN6_IS_ADDR_UNSPECIFIED(&y->sin6_addr) ||
		       (IN6_ARE_ADDR_EQUAL(&x->sin6_addr, &y->sin6_addr) &&
			       x->sin6_scope_id == y->sin6_scope_id));
}

int endpoint_try(const struct endpoint *endpoint)
{
	const int on = 1;
	int family = endpoint->address.ss_family;
	int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return errno;
	bool is_bound =
		setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
		(family != AF_INET6 ||
			setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on)) == 0) &&
		bind(fd, (const struct sockaddr *)&endpoint->address, endpoint->address_len) == 0;
	int reason = is_bound ? 0 : errno;
	close(fd);
	return reason;
}
