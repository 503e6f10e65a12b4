#include <dlfcn.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "base/confined/parser.h"
#include "base/health.h"
#include "wire/dns/child.h"
#include "wire/dns/process.h"
#include "wire/http/confined.h"
#include "wire/tls/tunnel.h"

/* ---- Forbidden actions, on the test's own files and sockets ---- */

struct targets {
	char file[32];
	struct sockaddr_in tcp, udp;
	struct sockaddr_un local;
	pid_t test;
};

/* Sockets that the probe makes before it is confined, so that each action is tried by itself. */
static struct {
	int tcp, udp, local, listening;
} spare;

static bool opens_a_file(const struct targets *at)
{
	return open(at->file, O_RDONLY) >= 0;
}

static bool removes_a_file(const struct targets *at)
{
	return unlink(at->file) == 0;
}

/* The filter may pretend that a call has worked. */
static bool has_peer(int socket)
{
	struct sockaddr_storage peer;
	return getpeername(socket, (void *)&peer, &(socklen_t){sizeof(peer)}) == 0;
}

static bool connects(const struct targets *at)
{
	return connect(spare.tcp, (const void *)&at->tcp, sizeof(at->tcp)) == 0 &&
	       has_peer(spare.tcp);
}

static bool connects_locally(const struct targets *at)
{
	return connect(spare.local, (const void *)&at->local, sizeof(at->local)) == 0 &&
	       has_peer(spare.local);
}

static bool sends_a_datagram(const struct targets *at)
{
	return sendto(spare.udp, "x", 1, 0, (const void *)&at->udp, sizeof(at->udp)) == 1;
}

static bool sends_a_message(const struct targets *at)
{
	struct sockaddr_in to = at->udp;
	return sendmsg(spare.udp, &(struct msghdr){.msg_name = &to, .msg_namelen = sizeof(to)},
		       0) == 0;
}

static bool listens(const struct targets *at)
{
	const struct sockaddr_in here = {AF_INET, .sin_addr = at->tcp.sin_addr};
	return bind(spare.listening, (const void *)&here, sizeof(here)) == 0 &&
	       listen(spare.listening, 1) == 0;
}

static bool makes_a_local_socket(const struct targets *at)
{
	return socket(AF_UNIX, SOCK_STREAM, 0) >= 0;
}

static bool sends_a_signal(const struct targets *at)
{
	return kill(at->test, 0) == 0;
}

static bool maps_code(const struct targets *at)
{
	return mmap(NULL, 1, PROT_READ | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) !=
	       MAP_FAILED;
}

static bool forks(const struct targets *at)
{
	const long pid = syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0);
	if (pid == 0)
		_exit(EXIT_SUCCESS);
	return pid > 0;
}

/* If it works, the process ends with success. */
static bool starts_a_program(const struct targets *at)
{
	execl("/bin/true", "true", (char *)NULL);
	return false;
}

static bool (*const actions[])(const struct targets *) = {opens_a_file, connects, connects_locally,
	sends_a_datagram, sends_a_message, listens, makes_a_local_socket, sends_a_signal, maps_code,
	forks, removes_a_file, starts_a_program};

static void ignore(int number)
{
}

static struct error *prepare_probe(struct op *op, struct slice setup)
{
	spare.tcp = socket(AF_INET, SOCK_STREAM, 0);
	spare.listening = socket(AF_INET, SOCK_STREAM, 0);
	spare.udp = socket(AF_INET, SOCK_DGRAM, 0);
	spare.local = socket(AF_UNIX, SOCK_STREAM, 0);
	return signal(SIGSYS, ignore) == SIG_ERR ? op_fail(op, ERR_INTERNAL, "no handler") : NULL;
}

/* Tells a digit for each action: 1 if it worked. */
static void run_probe(struct op *op, struct slice setup)
{
	struct targets at;
	char results[ARRAY_SIZE(actions)];
	LOAD(&at, setup, 0);
	for (size_t i = 0; i < ARRAY_SIZE(actions); i++)
		results[i] = actions[i](&at) ? '1' : '0';
	child_tell(slice_of(results, sizeof(results)));
}

#define PROBE(variable, its_power) \
	static CHILD_KIND(         \
		variable, #variable, its_power, .prepare = prepare_probe, .run = run_probe)
PROBE(probe_parser, CHILD_COMPUTES);
PROBE(probe_client, CHILD_USES_SOCKETS);
PROBE(probe_dns, CHILD_ASKS_FOR_SOCKETS);

static int bound(int family, int type, void *address, socklen_t size)
{
	const int fd = socket(family, type, 0);
	assert_int_equal(bind(fd, address, family == AF_UNIX ? sizeof(sa_family_t) : size), 0);
	assert_int_equal(getsockname(fd, address, &size), 0);
	assert_true(type != SOCK_STREAM || listen(fd, 16) == 0);
	return fd;
}

static bool works_unconfined(size_t action, const struct targets *at)
{
	int status;
	const pid_t pid = fork();
	if (!pid) {
		AUTO_OP(op, "probe");
		_exit(prepare_probe(&op, SLICE_NONE) || !actions[action](at));
	}
	return waitpid(pid, &status, 0) == pid && status == 0;
}

static void each_forbidden_action_works_only_without_the_filter(void **state)
{
	AUTO_OP(op, "test");
	const struct sockaddr_in loopback = {AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	struct targets at = {"/tmp/confinedXXXXXX", loopback, loopback, {AF_UNIX}, getpid()};
	assert_int_equal(close(mkstemp(at.file)), 0);
	const int tcp = bound(AF_INET, SOCK_STREAM, &at.tcp, sizeof(at.tcp));
	const int udp = bound(AF_INET, SOCK_DGRAM, &at.udp, sizeof(at.udp));
	const int local = socket(AF_UNIX, SOCK_STREAM, 0);
	COPY_BYTES(at.local.sun_path + 1, sizeof(at.file), slice_from_cstr(at.file));
	assert_true(!bind(local, (const void *)&at.local, sizeof(at.local)) && !listen(local, 16));

	const struct child_kind *const kinds[] = {&probe_parser, &probe_client, &probe_dns};
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		AUTO_CHILD child;
		struct slice results;
		const struct child_request request = {kinds[i], slice_of(&at, sizeof(at))};
		assert_null(child_start(&op, &request, &child));
		assert_null(child_receive(&op, &child, 60000, &results));
		assert_string_equal(arena_cstr(&op.arena, results), "000000000000");
	}

	for (size_t i = 0; i < ARRAY_SIZE(actions); i++)
		assert_true(works_unconfined(i, &at));
	assert_int_equal(close(tcp) | close(udp) | close(local), 0);
}

static void no_real_kind_has_more_power_than_it_needs(void **state)
{
	assert_int_equal(tunnel_child.power, CHILD_USES_SOCKETS);
	assert_int_equal(https_child.power, CHILD_USES_SOCKETS);
	assert_int_equal(dns_child.power, CHILD_ASKS_FOR_SOCKETS);
}

/* ---- Failures ---- */

static struct error *obey(struct op *op, struct slice input, struct slice *ret_output)
{
	*ret_output = input;
	if (slice_equal(input, SLICE("crash")))
		_exit(EXIT_SUCCESS);
	if (slice_equal(input, SLICE("flood")))
		while (write(CHILD_FIRST_FD, arena_alloc(&op->arena, KIB(64)), KIB(64)) > 0)
			continue;
	if (slice_equal(input, SLICE("grow")) &&
		mmap(NULL, MIB(1024), PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == MAP_FAILED)
		return op_fail(op, ERR_LIMIT, "no memory");
	return NULL;
}

CONFINED_PARSER(obedient, "obedient", obey);

static struct error *order(struct op *op, struct slice input, struct confined_result *ret_result)
{
	return confined_run(op, &obedient, &input, 1, ret_result);
}

static bool health_has(const char *text)
{
	AUTO_OP(op, "test");
	struct health_report report = {.arena = &op.arena};
	bool is_found = false;
	health_report_add_signals(&report);
	for (size_t i = 0; i < report.count; i++)
		is_found |= strstr(arena_cstr(&op.arena, report.items[i].text), text) != NULL;
	return is_found;
}

static void a_failure_costs_only_its_job_and_repeats_are_reported(void **state)
{
	AUTO_OP(op, "test");
	struct confined_result result;
	assert_int_equal(order(&op, SLICE("crash"), &result)->kind, ERR_INVALID);
	assert_false(health_has("child processes keep failing"));
	/* Each input is tried twice, so this is the third failure and the fourth. */
	assert_int_equal(order(&op, SLICE("flood"), &result)->kind, ERR_INVALID);

	assert_null(order(&op, SLICE("fine"), &result));
	assert_true(slice_equal(result.bytes, SLICE("fine")) && !result.is_refusal);
	assert_true(health_has("child processes keep failing"));
}

static void a_child_has_a_memory_limit_unless_it_is_sanitised(void **state)
{
	AUTO_OP(op, "test");
	struct confined_result result;
	assert_null(order(&op, SLICE("grow"), &result));
	assert_int_equal(result.is_refusal, !dlsym(RTLD_DEFAULT, "__sanitizer_print_stack_trace"));
}

static void hang(struct op *op, struct slice setup)
{
	const pid_t pid = getpid();
	char byte;
	child_tell(slice_of(&pid, sizeof(pid)));
	if (read(CHILD_FIRST_FD, &byte, 1) > 0)
		child_tell(SLICE("woken"));
}

static CHILD_KIND(hanging, "hanging", .run = hang);

static void a_child_that_outlasts_its_use_is_killed(void **state)
{
	AUTO_OP(op, "test");
	struct child child;
	struct slice message;
	pid_t pid;
	int ends[2];
	assert_int_equal(pipe(ends), 0);
	assert_null(child_start(&op, &(struct child_request){&hanging, {0}, {ends[0]}, 1}, &child));
	assert_null(child_receive(&op, &child, 60000, &message));
	LOAD(&pid, message, 0);

	child_stop(&child);
	for (int tries = 0; tries < 6000 && kill(pid, 0) == 0; tries++)
		clock_sleep_ns(10 * NS_PER_MS);
	assert_int_equal(kill(pid, 0), -1);
	assert_int_equal(close(ends[0]) | close(ends[1]), 0);
}

/* ---- Children that lie ---- */

static struct child saying(const struct child_kind *kind, struct slice message)
{
	int ends[2];
	assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends), 0);
	assert_int_equal(write(ends[1], message.ptr, message.len), message.len);
	assert_int_equal(close(ends[1]), 0);
	return (struct child){kind, ends[0]};
}

static void a_wrong_message_of_a_tunnel_is_never_the_peers_fault(void **state)
{
	AUTO_OP(op, "test");
	const struct slice messages[] = {SLICE("\x09"), SLICE("\x03"), SLICE("")};
	for (size_t i = 0; i < ARRAY_SIZE(messages); i++) {
		struct tunnel tunnel = {saying(&tunnel_child, messages[i])};
		const char *fault;
		assert_int_equal(tunnel_verdict(&op, &tunnel, &fault)->kind, ERR_INTERNAL);
		child_stop(&tunnel.child);
	}
}

static void the_dns_child_gets_no_socket_but_to_a_resolver(void **state)
{
	AUTO_OP(op, "test");
	struct dns_process process = {.setup.count = 1, .child = saying(&dns_child, SLICE(""))};
	struct slice message;
	process.socket_requests = saying(&dns_child, SLICE("\x01\x00")).channel;

	const struct pollfd fds[] = {{0}, {.revents = POLLIN}};
	assert_non_null(
		strstr(dns_process_serve(&op, &process, fds, &message)->message, "malformed"));
	assert_false(dns_process_is_running(&process));
}

static void a_malformed_reply_stops_the_dns_child(void **state)
{
	AUTO_OP(op, "test");
	struct dns_process process = {.child = saying(&dns_child, SLICE("short"))};
	struct slice message;
	process.socket_requests = saying(&dns_child, SLICE("")).channel;

	const struct pollfd fds[] = {{.revents = POLLIN}, {0}};
	assert_non_null(
		strstr(dns_process_serve(&op, &process, fds, &message)->message, "malformed"));
	assert_false(dns_process_is_running(&process) || message.len);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_forbidden_action_works_only_without_the_filter),
		cmocka_unit_test(no_real_kind_has_more_power_than_it_needs),
		cmocka_unit_test(a_failure_costs_only_its_job_and_repeats_are_reported),
		cmocka_unit_test(a_child_has_a_memory_limit_unless_it_is_sanitised),
		cmocka_unit_test(a_child_that_outlasts_its_use_is_killed),
		cmocka_unit_test(a_wrong_message_of_a_tunnel_is_never_the_peers_fault),
		cmocka_unit_test(the_dns_child_gets_no_socket_but_to_a_resolver),
		cmocka_unit_test(a_malformed_reply_stops_the_dns_child),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
