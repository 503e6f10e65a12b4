#include "wire/dns/process.h"

#include <errno.h>
#include <unistd.h>

#include "base/confined/descriptors.h"
#include "base/shortage.h"
#include "wire/dns/child.h"
#include "wire/dns/reply.h"

enum { CHANNEL, SOCKET_REQUESTS };

struct error *dns_process_start(struct op *op, struct dns_process *process)
{
	int ends[2];
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends))
		return op_fail(op, ERR_UNAVAILABLE, "socketpair: %m");

	const struct child_request request = {
		&dns_child, slice_of(&process->setup, sizeof(process->setup)), {ends[1]}, 1};
	struct error *err = child_start(op, &request, &process->child);
	close(ends[1]);
	if (err)
		close(ends[0]);
	process->socket_requests = ends[0];
	return err;
}

void dns_process_stop(struct dns_process *process)
{
	if (dns_process_is_running(process))
		close(process->socket_requests);
	child_stop(&process->child);
	process->is_full = false;
}

/* A child that has ended looks like a full channel here. The next poll detects that it has
 * ended. */
bool dns_process_ask(
	struct op *op, struct dns_process *process, uint64_t id, struct slice name, uint16_t type)
{
	struct buf lookup = buf_in(&op->arena);
	buf_u64(&lookup, id);
	buf_u16(&lookup, type);
	buf_append(&lookup, name);
	process->is_full = !child_send(&process->child, buf_as_slice(&lookup));
	return !process->is_full;
}

void dns_process_poll(const struct dns_process *process, struct pollfd fds[static DNS_PROCESS_FDS])
{
	const bool runs = dns_process_is_running(process);
	fds[CHANNEL] = (struct pollfd){
		runs ? process->child.channel : -1, process->is_full ? POLLIN | POLLOUT : POLLIN};
	fds[SOCKET_REQUESTS] = (struct pollfd){runs ? process->socket_requests : -1, POLLIN};
}

/* Returns a connected socket with a random source port, or -1 with errno set. */
static int connect_to(const union dns_address *address, bool is_tcp)
{
	const socklen_t size =
		address->any.sa_family == AF_INET ? sizeof(address->v4) : sizeof(address->v6);
	const int fd = socket(address->any.sa_family,
		(is_tcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0 || connect(fd, &address->any, size) == 0 || errno == EINPROGRESS)
		return fd;

	const int failure = errno;
	close(fd);
	errno = failure;
	return -1;
}

static struct error *grant_socket(struct op *op, struct dns_process *process)
{
	struct dns_socket_request request;
	const ssize_t len =
		recv(process->socket_requests, &request, sizeof(request), MSG_DONTWAIT | MSG_TRUNC);
	if (len <= 0)
		return child_blame(op, &process->child, "has crashed or was killed");
	if (len != sizeof(request) || request.upstream >= process->setup.count ||
		request.is_tcp > 1)
		return child_blame(op, &process->child, "has sent a malformed request");

	union dns_address address = process->setup.upstreams[request.upstream];
	const char *interface = process->setup.interfaces[request.upstream];
	if (*interface)
		address.v6.sin6_scope_id = dns_interface_number(interface);

	const int fd = connect_to(&address, request.is_tcp);
	const uint8_t failure = fd < 0 ? (uint8_t)errno : 0;
	/* A shortage on this host is reported as the child's failure. libunbound would report it as
	 * the name server's failure, and mail would then be sent without the domain's MTA-STS
	 * policy. */
	if (shortage_of_descriptors(failure) || failure == ENOMEM || failure == ENOBUFS)
		return child_blame(op, &process->child,
			arena_printf(&op->arena, "gets no socket: %s", strerror(failure)));

	const bool is_sent = descriptors_send(process->socket_requests, slice_of(&failure, 1),
		&(struct descriptors){{fd}, fd >= 0});
	if (fd >= 0)
		close(fd);
	return is_sent ? NULL : child_blame(op, &process->child, "does not take its socket");
}

static struct error *serve(struct op *op, struct dns_process *process,
	const struct pollfd fds[static DNS_PROCESS_FDS], struct slice *ret_message)
{
	/* The channel comes first, so that the replies of a child that has ended are not lost. */
	if (fds[CHANNEL].revents & ~POLLOUT) {
		struct slice message;
		struct dns_reply reply;
		TRY(child_receive(op, &process->child, 0, &message));
		if (!dns_reply_decode(message, &reply))
			return child_blame(op, &process->child, "has sent a malformed reply");
		*ret_message = message;
		return NULL;
	}
	return fds[SOCKET_REQUESTS].revents ? grant_socket(op, process) : NULL;
}

struct error *dns_process_serve(struct op *op, struct dns_process *process,
	const struct pollfd fds[static DNS_PROCESS_FDS], struct slice *ret_message)
{
	*ret_message = SLICE_NONE;
	if (fds[CHANNEL].revents & POLLOUT)
		process->is_full = false;
	struct error *err = serve(op, process, fds, ret_message);
	if (err)
		dns_process_stop(process);
	return err;
}
