/* Starts the spawner when the first child is needed, and talks to it and to the children. */

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/confined/descriptors.h"
#include "base/confined/private.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/shortage.h"
#include "base/sync.h"
#include "base/writer.h"

/* This path leads to the running version, even after an upgrade has replaced the program's file. */
#define OWN_PROGRAM "/proc/self/exe"
#define START_TIMEOUT_MS 20000
#define TEXT_MAX 300

HEALTH_SIGNAL(children_fail, HEALTH_SERVICE, 3,
	"child processes keep failing, which delays mail or skips reports; see child-failed in the "
	"log, and check the limits on memory and processes",
	.traits = HEALTH_IS_LOCAL, .lasts_ns = 3600 * NS_PER_S);
HEALTH_SIGNAL(not_confined, HEALTH_SERVICE, 1,
	"the child processes that talk to strangers' servers are not confined",
	.traits = HEALTH_IS_LOCAL);
METRIC_COUNTER(starts, "child_processes_total", "Confined child processes that were started.");
METRIC_COUNTER(failures, "child_process_failures_total",
	"Confined child processes that could not start, crashed, hung or sent a malformed reply.");

size_t children_planned_max = SIZE_MAX;

static struct child_kind *kinds;

void child_register(struct child_kind *kind)
{
	kind->next = kinds;
	kinds = kind;
}

/* Turns the process into the spawner if it was started under that name. This is a constructor, so
 * that every program that links a kind of child can also act as its spawner. The C library passes
 * main()'s arguments to constructors. */
__attribute__((constructor(201))) static void become_spawner(int argc, char **argv)
{
	if (argc == 1 && strcmp(argv[0], SPAWNER_NAME) == 0)
		spawner_main(kinds);
}

struct error *children_check(struct op *op)
{
	if (!kernel_has_seccomp())
		health_raise(
			&not_confined, "the kernel or the container offers no seccomp filters");
	if (eaccess(OWN_PROGRAM, X_OK) == 0 || errno != EACCES)
		return NULL;
	return op_fail(op, ERR_INVALID,
		"the server's user may not execute %s, which its child processes need; correct "
		"the file's permissions",
		program_invocation_name);
}

static struct error *count_failure(struct op *op, const char *name, const char *what)
{
	struct error *err = op_fail(op, ERR_UNAVAILABLE, "the process %s %s", name, what);
	metric_add(&failures, 1);
	health_record(&children_fail, op, err);
	log_warn(op, "child-failed", FIELD_ERROR(op, err));
	return err;
}

struct error *child_blame(struct op *op, const struct child *child, const char *what)
{
	return count_failure(op, child->kind->name, what);
}

/* ---- The spawner ---- */

static struct {
	struct mutex lock;
	pid_t pid; /* 0 if no spawner is running */
	int requests;
} spawner = {.lock = MUTEX_INIT};

/* The spawner inherits only these environment variables, because others may hold secrets. */
static char **spawner_environment(struct arena *arena)
{
	static const char *const names[] = {"LD_LIBRARY_PATH", "SSL_CERT_FILE", "SSL_CERT_DIR",
		"OPENSSL_CONF", "OPENSSL_MODULES"};
	char **environment = ARENA_ARRAY(arena, char *, ARRAY_SIZE(names) + 1);
	for (size_t i = 0, count = 0; i < ARRAY_SIZE(names); i++) {
		const char *value = secure_getenv(names[i]);
		if (value)
			environment[count++] = arena_printf(arena, "%s=%s", names[i], value);
	}
	return environment;
}

/* The caller holds spawner.lock. */
static bool start_spawner(struct arena *arena)
{
	char name[] = SPAWNER_NAME;
	int ends[2];
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends))
		return false;

	posix_spawn_file_actions_t files;
	pid_t pid = 0;
	posix_spawn_file_actions_init(&files);
	int failure = posix_spawn_file_actions_adddup2(&files, ends[1], STDIN_FILENO);
	if (!failure)
		failure = posix_spawn(&pid, OWN_PROGRAM, &files, NULL, (char *[]){name, NULL},
			spawner_environment(arena));
	posix_spawn_file_actions_destroy(&files);
	close(ends[1]);

	if (failure) {
		close(ends[0]);
		errno = failure;
		return false;
	}
	spawner.pid = pid;
	spawner.requests = ends[0];
	return true;
}

/* Kills the spawner, whose children end with it. The caller holds spawner.lock. */
static void stop_spawner(void)
{
	kill(spawner.pid, SIGKILL);
	waitpid(spawner.pid, NULL, 0);
	close(spawner.requests);
	spawner.pid = 0;
}

/* Sends a request to the spawner, and returns the spawner's pid, or 0 with errno set. */
static pid_t ask_spawner(struct op *op, struct slice message, const struct descriptors *given)
{
	AUTO_LOCK(&spawner.lock);
	if (spawner.pid) {
		if (descriptors_send(spawner.requests, message, given))
			return spawner.pid;
		if (errno != EPIPE && errno != ECONNRESET)
			return 0;
		stop_spawner();
		(void)count_failure(op, SPAWNER_NAME, "had ended, and is started again");
	}
	return start_spawner(&op->arena) && descriptors_send(spawner.requests, message, given)
		       ? spawner.pid
		       : 0;
}

static void replace_hanging_spawner(pid_t pid)
{
	AUTO_LOCK(&spawner.lock);
	if (spawner.pid == pid)
		stop_spawner();
}

/* ---- Children ---- */

static struct slice encode_request(struct arena *arena, const struct child_request *request)
{
	struct spawn_request head = {.extra_memory = request->extra_memory};
	COPY_BYTES(head.kind, sizeof(head.kind) - 1, slice_from_cstr(request->kind->name));

	struct byte_writer message = writer_in(arena, sizeof(head) + CHILD_SETUP_MAX);
	PUT_BYTES(&message, slice_of(&head, sizeof(head)));
	PUT_BYTES(&message, request->setup);
	return written(&message);
}

static struct error *cannot_start(struct op *op, const struct child_kind *kind, const char *why)
{
	/* The spawner reports the failure of a fork as text. */
	if (strcmp(why, strerror(EAGAIN)) == 0 || strcmp(why, strerror(ENOMEM)) == 0)
		shortage_of_tasks(kind->name);
	return count_failure(op, kind->name, arena_printf(&op->arena, "cannot start: %s", why));
}

static struct error *await_ready(struct op *op, const struct child *child, pid_t asked)
{
	struct slice first;
	struct error *err = child_receive(op, child, START_TIMEOUT_MS, &first);
	if (err && err->kind == ERR_TIMEOUT) {
		replace_hanging_spawner(asked);
		return cannot_start(op, child->kind, "the spawner does not respond");
	}
	TRY(err);
	return slice_equal(first, CHILD_IS_READY)
		       ? NULL
		       : cannot_start(op, child->kind, child_text(&op->arena, first));
}

struct error *child_start(
	struct op *op, const struct child_request *request, struct child *ret_child)
{
	int ends[2];
	*ret_child = (struct child){0};
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends))
		return cannot_start(op, request->kind, strerror(errno));
	*ret_child = (struct child){request->kind, ends[0]};

	struct descriptors given = {{ends[1]}, 1};
	for (size_t i = 0; i < request->fd_count; i++)
		given.items[given.count++] = request->fds[i];
	const pid_t asked = ask_spawner(op, encode_request(&op->arena, request), &given);
	struct error *err = asked ? NULL : cannot_start(op, request->kind, strerror(errno));
	close(ends[1]);

	if (!err)
		err = await_ready(op, ret_child, asked);
	if (err)
		child_stop(ret_child);
	metric_add(&starts, !err);
	return err;
}

bool child_send(const struct child *child, struct slice message)
{
	return descriptors_send(child->channel, message, &(struct descriptors){0});
}

struct error *child_receive(
	struct op *op, const struct child *child, int timeout_ms, struct slice *ret_message)
{
	ssize_t len;
	/* Retry after ECONNRESET, which only means that the child left a message unread. The
	 * messages that the child sent can still be read. */
	do {
		struct pollfd ready = {.fd = child->channel, .events = POLLIN};
		if (poll(&ready, 1, timeout_ms) == 0)
			return op_fail(op, ERR_TIMEOUT, "timed out");
		len = recv(child->channel, NULL, 0, MSG_PEEK | MSG_TRUNC | MSG_DONTWAIT);
	} while (len < 0 && (errno == ECONNRESET || errno == EAGAIN || errno == EINTR));
	if (len <= 0)
		return child_blame(op, child, "has crashed, was killed or has exceeded a limit");
	if ((size_t)len > CHILD_MESSAGE_MAX)
		return child_blame(op, child, "has sent too long a reply");

	char *bytes = arena_alloc_raw(&op->arena, (size_t)len);
	ssize_t got = recv(child->channel, bytes, (size_t)len, MSG_DONTWAIT);
	if (got < 0 && errno == ECONNRESET)
		got = recv(child->channel, bytes, (size_t)len, MSG_DONTWAIT);
	if (got != len)
		return child_blame(op, child, "cannot be heard");
	*ret_message = slice_of(bytes, (size_t)len);
	return NULL;
}

void child_stop(struct child *child)
{
	if (child->kind)
		close(child->channel);
	*child = (struct child){0};
}

const char *child_text(struct arena *arena, struct slice text)
{
	struct byte_writer safe = writer_in(arena, TEXT_MAX + 1);
	for (size_t i = 0; i < MIN_OF(text.len, (size_t)TEXT_MAX); i++)
		PUT(&safe, AT(text, i) >= ' ' && AT(text, i) <= '~' ? AT(text, i) : '?');
	PUT(&safe, '\0');
	return safe.bytes;
}

bool child_tell(struct slice message)
{
	return write(CHILD_CHANNEL, message.ptr, message.len) == (ssize_t)message.len;
}

struct slice child_listen(struct arena *arena)
{
	static char bytes[CHILD_MESSAGE_MAX];
	const ssize_t len = read(CHILD_CHANNEL, bytes, sizeof(bytes));
	return len > 0 ? arena_dup(arena, slice_of(bytes, (size_t)len)) : SLICE_NONE;
}
