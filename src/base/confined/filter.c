/* The seccomp filter of a child. */

#include <errno.h>
#include <fcntl.h>
#include <linux/seccomp.h>
#include <seccomp.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/confined/private.h"

#define ALLOW SCMP_ACT_ALLOW
#define PRETEND SCMP_ACT_ERRNO(0)

/* Trapping connect(2) needs a SIGSYS handler that knows the architecture's registers; see
 * wire/dns/child.c. */
#if defined(__x86_64__) || defined(__aarch64__)
#define ON_CONNECT SCMP_ACT_TRAP
#else
#define ON_CONNECT ALLOW
#endif

struct rule {
	enum child_power from; /* the lowest power to which the rule applies */
	uint32_t action;
	int call;
	struct scmp_arg_cmp condition; /* none if its `op` is 0 */
	/* It applies only to `from`; higher powers have another rule. */
	bool is_only_there;
};

static const struct rule rules[] = {
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(read)},
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(write)},
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(brk)},
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(mmap), {2, SCMP_CMP_MASKED_EQ, PROT_EXEC, 0}},
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(mremap)},
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(munmap)},
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(futex)},
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(getrandom)},
	/* OpenSSL reseeds its random numbers when the process id has changed. */
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(getpid)},
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(clock_gettime)},
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(gettimeofday)},
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(sigaltstack)},
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(restart_syscall)},
	{CHILD_COMPUTES, ALLOW, SCMP_SYS(exit_group)},

	{CHILD_USES_SOCKETS, ALLOW, SCMP_SYS(poll)},
	{CHILD_USES_SOCKETS, ALLOW, SCMP_SYS(ppoll)},
	{CHILD_USES_SOCKETS, ALLOW, SCMP_SYS(close)},
	/* libcurl 8.20 and later need an eventfd for every request. */
	{CHILD_USES_SOCKETS, ALLOW, SCMP_SYS(eventfd2)},
	{CHILD_USES_SOCKETS, ALLOW, SCMP_SYS(writev)},
	{CHILD_USES_SOCKETS, ALLOW, SCMP_SYS(recvfrom)},
	/* sendto() must have no address, with which it could reach another host or connect by TCP
	 * Fast Open. */
	{CHILD_USES_SOCKETS, ALLOW, SCMP_SYS(sendto), {4, SCMP_CMP_EQ, 0}},
	{CHILD_USES_SOCKETS, ALLOW, SCMP_SYS(getsockopt)},
	{CHILD_USES_SOCKETS, ALLOW, SCMP_SYS(getsockname)},
	{CHILD_USES_SOCKETS, ALLOW, SCMP_SYS(getpeername)},
	{CHILD_USES_SOCKETS, ALLOW, SCMP_SYS(fcntl), {1, SCMP_CMP_EQ, F_GETFL}},
	{CHILD_USES_SOCKETS, ALLOW, SCMP_SYS(fcntl), {1, SCMP_CMP_EQ, F_SETFL}},
	{CHILD_USES_SOCKETS, PRETEND, SCMP_SYS(setsockopt)},
	/* libcurl 7.88 calls connect() even on a socket that is declared as connected. */
	{CHILD_USES_SOCKETS, PRETEND, SCMP_SYS(connect), .is_only_there = true},

	{CHILD_ASKS_FOR_SOCKETS, ALLOW, SCMP_SYS(socket), {0, SCMP_CMP_EQ, AF_INET}},
	{CHILD_ASKS_FOR_SOCKETS, ALLOW, SCMP_SYS(socket), {0, SCMP_CMP_EQ, AF_INET6}},
	{CHILD_ASKS_FOR_SOCKETS, PRETEND, SCMP_SYS(bind)},
	{CHILD_ASKS_FOR_SOCKETS, ON_CONNECT, SCMP_SYS(connect)},
	/* This error makes libunbound fall back from TCP Fast Open to connect(2). */
	{CHILD_ASKS_FOR_SOCKETS, SCMP_ACT_ERRNO(EPIPE), SCMP_SYS(sendmsg)},
	{CHILD_ASKS_FOR_SOCKETS, ALLOW, SCMP_SYS(recvmsg)},
	{CHILD_ASKS_FOR_SOCKETS, ALLOW, SCMP_SYS(dup3)},
	{CHILD_ASKS_FOR_SOCKETS, ALLOW, SCMP_SYS(rt_sigreturn)},
};

/* A kernel that supports seccomp filters tries to read the NULL program, and fails with EFAULT. */
bool kernel_has_seccomp(void)
{
	return syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, NULL) < 0 && errno == EFAULT;
}

static bool add_rule(scmp_filter_ctx filter, const struct rule *rule, enum child_power power)
{
	if (rule->is_only_there ? rule->from != power : rule->from > power)
		return true;
	if (rule->call != SCMP_SYS(socket))
		return seccomp_rule_add_array(filter, rule->action, rule->call,
			       rule->condition.op != 0, &rule->condition) == 0;

	/* Only TCP and UDP: a child of root could otherwise read all traffic from a raw socket. */
	static const int types[] = {SOCK_STREAM, SOCK_DGRAM};
	for (size_t i = 0; i < ARRAY_SIZE(types); i++)
		if (seccomp_rule_add(filter, rule->action, rule->call, 2, rule->condition,
			    SCMP_A1(SCMP_CMP_MASKED_EQ, 0xf, (scmp_datum_t)types[i])))
			return false;
	return true;
}

bool confine_process(enum child_power power)
{
	/* A forbidden call fails with EPERM instead of killing the child, because libraries try to
	 * open time zone and locale files. */
	scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(EPERM));
	bool is_confined = filter != NULL;
	for (size_t i = 0; is_confined && i < ARRAY_SIZE(rules); i++)
		is_confined = add_rule(filter, &rules[i], power);
	is_confined = is_confined && seccomp_load(filter) == 0;
	seccomp_release(filter);
	return is_confined;
}
