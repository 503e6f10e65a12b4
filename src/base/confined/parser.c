/* A parser's input and output go through a socket, because the systemd unit forbids memfd_create,
 * whose files can be executed. A last message on the child's channel says that the output is
 * complete, and whether it is a result or an error message. */

#include "base/confined/parser.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"

#define LIFETIME_NS (20 * NS_PER_S)
#define RESULT_MAX MIB(2)
#define MEMORY_PER_INPUT_BYTE 8
#define PARSED SLICE("parsed")
#define REFUSED SLICE("refused")

void confined_serve(struct op *op, struct slice setup, confined_parser parse)
{
	size_t size;
	LOAD(&size, setup, 0);
	struct buf input = buf_in(&op->arena);
	while (input.len < size) {
		const size_t left = size - input.len;
		const ssize_t len = read(CHILD_FIRST_FD, buf_reserve(&input, left), left);
		if (len <= 0)
			return;
		input.len += (size_t)len;
	}

	struct slice result = SLICE_NONE;
	struct error *err = parse(op, buf_as_slice(&input), &result);
	if (err)
		result = slice_from_cstr(err->message);
	if (write(CHILD_FIRST_FD, result.ptr, result.len) == (ssize_t)result.len)
		child_tell(err ? REFUSED : PARSED);
}

static bool is_ready_by(int socket, short events, uint64_t deadline_ns)
{
	const uint64_t now = clock_monotonic_ns();
	struct pollfd ready = {.fd = socket, .events = events};
	return now < deadline_ns &&
	       poll(&ready, 1, (int)((deadline_ns - now) / NS_PER_MS) + 1) != 0;
}

/* The child reads all of its input before it writes anything. */
static bool send_input(int socket, struct slice rest, uint64_t deadline_ns)
{
	while (rest.len) {
		const ssize_t sent = send(socket, rest.ptr, rest.len, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (sent > 0)
			rest = slice_from(rest, (size_t)sent);
		else if (errno != EAGAIN || !is_ready_by(socket, POLLOUT, deadline_ns))
			return false;
	}
	return true;
}

static bool read_output(int socket, uint64_t deadline_ns, struct buf *out)
{
	while (out->len <= RESULT_MAX && is_ready_by(socket, POLLIN, deadline_ns)) {
		const ssize_t len = recv(socket, buf_reserve(out, KIB(64)), KIB(64), MSG_DONTWAIT);
		if (len > 0)
			out->len += (size_t)len;
		else if (len == 0 || errno != EAGAIN)
			return len == 0;
	}
	return false;
}

static struct error *exchange(struct op *op, const struct child *child, int socket,
	const struct slice *pieces, size_t count, struct confined_result *ret_result)
{
	const uint64_t deadline_ns = clock_monotonic_ns() + LIFETIME_NS;
	struct buf output = buf_in(&op->arena);
	bool is_sent = true;
	for (size_t i = 0; is_sent && i < count; i++)
		is_sent = send_input(socket, pieces[i], deadline_ns);
	if (!is_sent || !read_output(socket, deadline_ns, &output))
		return child_blame(op, child, "has crashed, or has exceeded a limit");

	struct slice last;
	struct error *err = child_receive(op, child, 1000, &last);
	if (err && err->kind != ERR_TIMEOUT)
		return err;
	if (err || !(slice_equal(last, PARSED) || slice_equal(last, REFUSED)))
		return child_blame(op, child, "has crashed, or has sent a malformed reply");
	*ret_result = (struct confined_result){buf_as_slice(&output), slice_equal(last, REFUSED)};
	return NULL;
}

static struct error *run_once(struct op *op, const struct child_kind *kind,
	const struct slice *pieces, size_t count, struct confined_result *ret_result)
{
	size_t size = 0;
	for (size_t i = 0; i < count; i++)
		size += pieces[i].len;
	int ends[2];
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
		return op_fail(op, ERR_UNAVAILABLE, "cannot pass it to its parser: %m");

	AUTO_CHILD child = {0};
	const struct child_request request = {
		kind, slice_of(&size, sizeof(size)), {ends[1]}, 1, MEMORY_PER_INPUT_BYTE * size};
	struct error *err = child_start(op, &request, &child);
	close(ends[1]);
	if (!err)
		err = error_reclassify(
			exchange(op, &child, ends[0], pieces, count, ret_result), ERR_INVALID);
	close(ends[0]);
	return err;
}

/* A child that fails early is run once more, because it may have been killed for a reason that has
 * nothing to do with the input. */
struct error *confined_run(struct op *op, const struct child_kind *kind, const struct slice *pieces,
	size_t count, struct confined_result *ret_result)
{
	const uint64_t begun_ns = clock_monotonic_ns();
	struct error *err = run_once(op, kind, pieces, count, ret_result);
	return err && err->kind == ERR_INVALID && clock_monotonic_ns() - begun_ns < LIFETIME_NS / 2
		       ? run_once(op, kind, pieces, count, ret_result)
		       : err;
}
