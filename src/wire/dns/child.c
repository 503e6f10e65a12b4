/* libunbound parses answers from the network, so it runs in a process with few rights. On x86-64
 * and AArch64 the child cannot even connect a socket: its filter turns connect(2) into a signal,
 * whose handler asks the server for a socket to one of the configured resolvers. The child also
 * parses the DNS packet, follows CNAMEs and expands compressed names, so that the server receives
 * only a simple list of records. */

#include "wire/dns/child.h"

#include <arpa/nameser.h>
#include <errno.h>
#include <event2/event.h>
#include <fcntl.h>
#include <resolv.h>
#include <signal.h>
#include <stdlib.h>
#include <strings.h>
#include <ucontext.h>
#include <unbound-event.h>
#include <unbound.h>
#include <unistd.h>

#include "base/confined/descriptors.h"
#include "wire/dns/context.h"
#include "wire/dns/reply.h"

#define SOCKET_REQUESTS CHILD_FIRST_FD

/* The values of the argument `security` of libunbound's callback. */
enum { IS_INSECURE, IS_BOGUS, IS_SECURE };

static struct dns_setup setup;
static struct event_base *events;
static struct ub_ctx *context;

/* ---- Sockets ---- */

#if defined(__x86_64__) || defined(__aarch64__)

static bool is_same(const union dns_address *one, const union dns_address *other)
{
	if (one->any.sa_family != other->any.sa_family)
		return false;
	if (one->any.sa_family == AF_INET)
		return one->v4.sin_port == other->v4.sin_port &&
		       one->v4.sin_addr.s_addr == other->v4.sin_addr.s_addr;
	return one->v6.sin6_port == other->v6.sin6_port &&
	       one->v6.sin6_scope_id == other->v6.sin6_scope_id &&
	       IN6_ARE_ADDR_EQUAL(&one->v6.sin6_addr, &other->v6.sin6_addr);
}

/* Puts a socket that the server has connected in the place of `fd`. Returns 0 or an error number.
 */
static int connect_by_server(int fd, const union dns_address *address)
{
	int type = 0;
	if (getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof(type)}))
		return errno;
	struct dns_socket_request request = {.is_tcp = type == SOCK_STREAM};
	while (request.upstream < setup.count &&
		!is_same(address, &setup.upstreams[request.upstream]))
		request.upstream++;
	if (request.upstream == setup.count)
		return EACCES;

	uint8_t failure = 0;
	struct descriptors given;
	if (write(SOCKET_REQUESTS, &request, sizeof(request)) != sizeof(request) ||
		descriptors_receive(SOCKET_REQUESTS, &failure, 1, &given) != 1)
		_exit(EXIT_FAILURE);
	if (!given.count)
		return failure ? failure : EMFILE;

	const int result = dup3(given.items[0], fd, 0) < 0 ? errno : 0;
	close(given.items[0]);
	return !result && request.is_tcp ? EINPROGRESS : result;
}

/* The filter turns libunbound's connect(2) into this signal. The registers have the call's
 * arguments, and take its result. */
static void on_connect(int number, siginfo_t *info, void *interrupted)
{
	mcontext_t *machine = &((ucontext_t *)interrupted)->uc_mcontext;
	const int saved = errno;
#ifdef __x86_64__
	machine->gregs[REG_RAX] = -connect_by_server(
		(int)machine->gregs[REG_RDI], (const void *)machine->gregs[REG_RSI]);
#else
	machine->regs[0] = (unsigned long long)-connect_by_server(
		(int)machine->regs[0], (const void *)machine->regs[1]);
#endif
	errno = saved;
}

static bool catch_connect(void)
{
	const struct sigaction action = {.sa_sigaction = on_connect, .sa_flags = SA_SIGINFO};
	return sigaction(SIGSYS, &action, NULL) == 0;
}

#else

/* On other architectures, the filter lets this child connect. */
static bool catch_connect(void)
{
	return true;
}

#endif

/* ---- Answers ---- */

/* Appends a record's data, with a name that it ends in decompressed. */
static bool append_data(struct buf *out, ns_msg *message, const ns_rr *record)
{
	const int type = ns_rr_type(*record);
	const struct slice data = slice_of(ns_rr_rdata(*record), ns_rr_rdlen(*record));
	const size_t start = type == ns_t_mx ? 2 : 0;
	if (type != ns_t_mx && type != ns_t_cname && type != ns_t_ptr) {
		buf_append(out, data);
		return true;
	}

	uint8_t name[NS_MAXCDNAME];
	if (data.len <= start ||
		ns_name_unpack(ns_msg_base(*message), ns_msg_end(*message),
			(const uint8_t *)SPAN(data, start, 1), name, sizeof(name)) < 0)
		return false;
	size_t len = 0;
	while (name[len])
		len += name[len] + 1U;
	buf_append(out, slice_range(data, 0, start));
	buf_append(out, slice_of(name, len + 1));
	return true;
}

/* Follows the CNAMEs from the question, and takes the records at their end. */
static bool read_answers(struct arena *arena, ns_msg *message, struct dns_reply *reply)
{
	struct buf records = buf_in(arena);
	ns_rr wanted, record;
	if (ns_parserr(message, ns_s_qd, 0, &wanted))
		return false;

	for (int i = 0; i < ns_msg_count(*message, ns_s_an); i++) {
		struct buf data = buf_in(arena);
		if (ns_parserr(message, ns_s_an, i, &record) ||
			!append_data(&data, message, &record))
			return false;
		reply->has_signatures |= record.type == ns_t_rrsig;
		if (strcasecmp(record.name, wanted.name) != 0)
			continue;

		if (record.type == wanted.type) {
			buf_slice(&records, buf_as_slice(&data));
		} else if (record.type == ns_t_cname) {
			reply->detail = buf_as_slice(&data);
			if (ns_name_ntop((const uint8_t *)data.ptr, wanted.name,
				    sizeof(wanted.name)) < 0)
				return false;
		}
	}
	reply->records = reply->outcome == DNS_NAME_EXISTS ? buf_as_slice(&records) : SLICE_NONE;
	return true;
}

/* The authority section has the lifetime of a negative answer. */
static bool read_ttl(ns_msg *message, struct dns_reply *reply)
{
	bool is_first = true;
	for (ns_sect section = ns_s_an; section <= ns_s_ns; section++)
		for (int i = 0; i < ns_msg_count(*message, section); i++, is_first = false) {
			ns_rr record;
			if (ns_parserr(message, section, i, &record))
				return false;
			reply->ttl = is_first ? record.ttl : MIN_OF(reply->ttl, record.ttl);
		}
	return true;
}

static struct dns_reply failure(enum dns_outcome outcome, const char *reason)
{
	return (struct dns_reply){
		.outcome = outcome, .detail = slice_range(slice_from_cstr(reason), 0, KIB(1))};
}

static struct dns_reply read_packet(struct arena *arena, int rcode, const void *packet, int len)
{
	ns_msg message;
	if (!rcode && (!packet || ns_initparse(packet, len, &message)))
		return failure(DNS_HAS_FAILED, "the answer is malformed");
	if (rcode || (ns_msg_getflag(message, ns_f_rcode) != ns_r_noerror &&
			     ns_msg_getflag(message, ns_f_rcode) != ns_r_nxdomain))
		return failure(DNS_HAS_FAILED,
			arena_printf(arena, "server failure (rcode %d)",
				rcode ? rcode : ns_msg_getflag(message, ns_f_rcode)));

	struct dns_reply reply = {.outcome = ns_msg_getflag(message, ns_f_rcode) == ns_r_nxdomain
						     ? DNS_NO_SUCH_NAME
						     : DNS_NAME_EXISTS};
	/* A truncated answer is refused, because the caller would take its records for the complete
	 * set. */
	if (ns_msg_getflag(message, ns_f_tc) || !read_answers(arena, &message, &reply) ||
		!read_ttl(&message, &reply))
		return failure(DNS_HAS_FAILED, "the answer is malformed");
	return reply.records.len > CHILD_MESSAGE_MAX - KIB(1)
		       ? failure(DNS_HAS_FAILED, "the answer is too long")
		       : reply;
}

static void send_reply(struct arena *arena, uint64_t id, struct dns_reply reply)
{
	reply.id = id;
	if (!child_tell(dns_reply_encode(arena, &reply)))
		_exit(EXIT_SUCCESS);
}

/* NOLINTNEXTLINE(readability-non-const-parameter): libunbound declares the type. */
static void on_result(void *id, int rcode, void *packet, int len, int security, char *why_bogus,
	int was_rate_limited)
{
	AUTO_OP(op, "dns");
	struct dns_reply reply =
		security == IS_BOGUS
			? failure(DNS_IS_BOGUS, why_bogus ? why_bogus : "DNSSEC validation failed")
			: read_packet(&op.arena, rcode, packet, len);
	reply.is_secure = security == IS_SECURE;
	send_reply(&op.arena, *(uint64_t *)id, reply);
	free(id);
}

/* ---- Lookups ---- */

static void on_lookup(evutil_socket_t channel, short what, void *unused)
{
	AUTO_OP(op, "dns");
	struct reader reader = reader_of(child_listen(&op.arena));
	const uint64_t id = reader_u64(&reader);
	const int type = reader_u16(&reader);
	if (reader.failed)
		_exit(EXIT_SUCCESS);
	if (type == DNS_PING) {
		send_reply(&op.arena, id, (struct dns_reply){0});
		return;
	}

	uint64_t *kept = HEAP_NEW(uint64_t);
	*kept = id;
	const int result = ub_resolve_event(
		context, arena_cstr(&op.arena, reader.rest), type, ns_c_in, kept, on_result, NULL);
	if (result) {
		free(kept);
		send_reply(&op.arena, id, failure(DNS_HAS_FAILED, ub_strerror(result)));
	}
}

static struct error *prepare(struct op *op, struct slice bytes)
{
	LOAD(&setup, bytes, 0);

	/* epoll would lose a socket that connect_by_server() replaces. */
	struct event_config *config = event_config_new();
	if (config && event_config_avoid_method(config, "epoll") == 0)
		events = event_base_new_with_config(config);
	struct event *lookups =
		events ? event_new(events, CHILD_CHANNEL, EV_READ | EV_PERSIST, on_lookup, NULL)
		       : NULL;
	context = events ? ub_ctx_create_event(events) : NULL;
	if (!lookups || event_add(lookups, NULL) || !context || !catch_connect())
		return op_fail(op, ERR_UNAVAILABLE, "libunbound cannot run on libevent");
	return dns_context_configure(op, &setup, context);
}

static void run(struct op *op, struct slice bytes)
{
	event_base_dispatch(events);
}

CHILD_KIND(dns_child, .name = "holdfast-dns", .power = CHILD_ASKS_FOR_SOCKETS, .prepare = prepare,
	.run = run);
