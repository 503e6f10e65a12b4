#include "wire/http/confined.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/shortage.h"

/* How often a wait looks for cancellation. */
#define LOOK_MS 100
/* The child reports a timeout itself, unless it hangs. */
#define MARGIN_NS (5 * NS_PER_S)
/* A failure that is reported later than this after the deadline may be the child's own pause. */
#define LATE_NS NS_PER_S

static struct error *await(struct op *op, const struct https_request *request, int fd, short events,
	uint64_t deadline_ns)
{
	struct pollfd ready = {.fd = fd, .events = events};
	while (!atomic_load(request->is_cancelled)) {
		if (poll(&ready, 1, LOOK_MS) > 0)
			return NULL;
		if (clock_monotonic_ns() >= deadline_ns)
			return op_fail(op, ERR_TIMEOUT, "timed out");
	}
	return op_fail(op, ERR_CANCELLED, "the server is shutting down");
}

static struct error *connect_socket(struct op *op, const struct https_request *request, int fd,
	const union https_address *address, uint64_t deadline_ns)
{
	const socklen_t size =
		address->any.sa_family == AF_INET ? sizeof(address->v4) : sizeof(address->v6);
	if (setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) ||
		(connect(fd, &address->any, size) && errno != EINPROGRESS))
		return op_fail(op, ERR_UNAVAILABLE, "%m");
	TRY(await(op, request, fd, POLLOUT, deadline_ns));

	int failure = 0;
	if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &failure, &(socklen_t){sizeof(failure)}))
		failure = errno;
	return failure ? op_fail(op, ERR_UNAVAILABLE, "%s", strerror(failure)) : NULL;
}

/* Each address gets an equal share of the time that is left. */
static struct error *connect_to_any(
	struct op *op, const struct https_request *request, uint64_t deadline_ns, int *ret_fd)
{
	struct error *err = op_fail(op, ERR_UNAVAILABLE, "the host has no address");
	for (size_t i = 0; i < request->address_count && err->kind != ERR_CANCELLED &&
			   err->kind != ERR_INTERNAL;
		i++) {
		const union https_address *address = &request->addresses[i];
		const uint64_t now = clock_monotonic_ns();
		const uint64_t share_ns =
			(deadline_ns - MIN_OF(now, deadline_ns)) / (request->address_count - i);
		*ret_fd = socket(
			address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
		err = !descriptor_is_spare(*ret_fd)
			      ? op_fail(op, errno == EAFNOSUPPORT ? ERR_UNAVAILABLE : ERR_INTERNAL,
					"%m")
			      : connect_socket(op, request, *ret_fd, address, now + share_ns);
		if (!err)
			return NULL;
		if (*ret_fd >= 0)
			close(*ret_fd);
	}
	return op_fail(op, err->kind, "cannot connect: %s", err->message);
}

static struct slice encode_job(
	struct arena *arena, const struct https_request *request, uint64_t deadline_ns)
{
	const uint64_t now = clock_monotonic_ns();
	struct buf job = buf_in(arena);
	buf_varint(&job, (deadline_ns - MIN_OF(now, deadline_ns)) / NS_PER_MS + 1);
	buf_slice(&job, slice_from_cstr(request->url));
	buf_slice(&job, request->body);
	for (size_t i = 0; i < request->header_count; i++)
		buf_slice(&job, slice_from_cstr(request->headers[i]));
	return buf_as_slice(&job);
}

bool https_reply_decode(struct arena *arena, struct slice message,
	struct https_response *ret_response, const char **ret_problem)
{
	struct reader reader = reader_of(message);
	*ret_response = (struct https_response){.status = reader_u16(&reader)};
	*ret_problem = child_text(arena, reader_slice(&reader));
	ret_response->retry_after_s = reader_u32(&reader);
	ret_response->content_type = child_text(arena, reader_slice(&reader));
	ret_response->body = reader_slice(&reader);
	const uint8_t is_cut = reader_u8(&reader);
	const uint8_t is_unsent = reader_u8(&reader);
	ret_response->is_cut = is_cut;
	ret_response->is_unsent = is_unsent;
	return reader_is_complete(&reader) && ret_response->status < 1000 && is_cut <= 1 &&
	       is_unsent <= 1 && ret_response->body.len <= HTTPS_BODY_MAX;
}

/* Runs the request in a child, and closes `fd`. *ret_problem is set if the status is 0. An error
 * means that the child has failed, and is never the peer's fault. */
static struct error *ask_child(struct op *op, const struct https_request *request, int fd,
	uint64_t deadline_ns, struct https_response *ret_response, const char **ret_problem)
{
	const uint64_t begun_ns = clock_monotonic_ns();
	AUTO_CHILD child = {0};
	const struct child_request start = {
		&https_child, authorities_encode(request->ca_file), {fd}, 1};
	struct error *err = child_start(op, &start, &child);
	close(fd);
	TRY(err);
	/* The peer gets its full time, however slow the start was. */
	deadline_ns += clock_monotonic_ns() - begun_ns;

	if (!child_send(&child, encode_job(&op->arena, request, deadline_ns)))
		return child_blame(op, &child, "does not take its job");
	err = await(op, request, child.channel, POLLIN,
		MAX_OF(deadline_ns, clock_monotonic_ns()) + MARGIN_NS);
	if (err)
		return err->kind == ERR_TIMEOUT ? child_blame(op, &child, "does not respond") : err;

	struct slice reply;
	TRY(child_receive(op, &child, 0, &reply));
	if (!https_reply_decode(&op->arena, reply, ret_response, ret_problem))
		return child_blame(op, &child, "has sent a malformed reply");
	if (ret_response->is_unsent)
		return child_blame(
			op, &child, arena_printf(&op->arena, "cannot begin: %s", *ret_problem));
	return !ret_response->status && clock_monotonic_ns() > deadline_ns + LATE_NS
		       ? child_blame(op, &child, "has responded too late")
		       : NULL;
}

struct error *https_send(
	struct op *op, const struct https_request *request, struct https_response *ret_response)
{
	const uint64_t now = clock_monotonic_ns();
	const uint64_t deadline_ns =
		now + MIN_OF(request->timeout_ms * NS_PER_MS, op_time_left_ns(op));
	int fd = -1;
	TRY(connect_to_any(
		op, request, MIN_OF(now + request->connect_ms * NS_PER_MS, deadline_ns), &fd));

	const char *problem = "";
	struct error *err = ask_child(op, request, fd, deadline_ns, ret_response, &problem);
	if (err)
		return err->kind == ERR_CANCELLED ? err : error_reclassify(err, ERR_INTERNAL);
	return ret_response->status ? NULL : op_fail(op, ERR_UNAVAILABLE, "%s", problem);
}
