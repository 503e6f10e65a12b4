#pragma once

/* Child processes for code that reads a stranger's bytes. A child has only the descriptors that it
 * is given. It cannot open a file, make a connection, send a signal or start a program, and its
 * memory is a copy of the spawner's, not the server's. Any thread. */

#include "base/op.h"

/* A child's descriptors: its channel, which keeps message boundaries, and those of the request. */
#define CHILD_CHANNEL 3
#define CHILD_FIRST_FD 4
#define CHILD_FDS_MAX 2

#define CHILD_SETUP_MAX KIB(8)
#define CHILD_MESSAGE_MAX KIB(128)

/* What a child may do besides computing, reading and writing. */
enum child_power {
	CHILD_COMPUTES,
	CHILD_USES_SOCKETS, /* reads the state of the connected sockets that it was given */
	/* Also makes sockets, which are useless: connect(2) raises SIGSYS, and its handler can
	 * replace the socket by one that the server has connected. */
	CHILD_ASKS_FOR_SOCKETS,
};

struct child_kind {
	const char *name; /* of the process; unique, and at most 15 characters */
	enum child_power power;
	/* May be NULL. Runs in the spawner, which keeps what would be too slow to load for each. */
	void (*warm_up)(struct slice setup);
	/* May be NULL. Runs in the child before it is confined, and reads no stranger's bytes. */
	struct error *(*prepare)(struct op *op, struct slice setup);
	/* The child ends when this returns. */
	void (*run)(struct op *op, struct slice setup);
	struct child_kind *next; /* private */
};

void child_register(struct child_kind *kind);

/* Defines a kind. Its priority registers it before the spawner's constructor runs. */
#define CHILD_KIND(variable, ...)                                               \
	struct child_kind variable = {__VA_ARGS__};                             \
	__attribute__((constructor(200))) static void register_##variable(void) \
	{                                                                       \
		child_register(&(variable));                                    \
	}                                                                       \
	struct child_declared_##variable /* consumes the caller's semicolon */

/* ---- The server's side ---- */

/* How many children for outgoing mail memory.limit has room for. Set it before threads start. */
extern size_t children_planned_max;

struct child {
	const struct child_kind *kind; /* NULL: there is none */
	int channel;
};

struct child_request {
	const struct child_kind *kind;
	struct slice setup; /* passes through the spawner, so it must hold no secret and no mail */
	int fds[CHILD_FDS_MAX]; /* the child gets copies */
	size_t fd_count;
	size_t extra_memory; /* beyond what every child may use */
};

/* Returns once the child is confined. ERR_UNAVAILABLE: it could not be started or confined. */
MUST_CHECK struct error *child_start(
	struct op *op, const struct child_request *request, struct child *ret_child);

/* Never blocks. False with errno: EAGAIN if the channel is full, else the child has ended. */
bool child_send(const struct child *child, struct slice message);

/* Reads one message into the arena; its bytes are not to be trusted. ERR_TIMEOUT: none came in
 * time. Any other error is the child's failure, which has been counted. */
MUST_CHECK struct error *child_receive(
	struct op *op, const struct child *child, int timeout_ms, struct slice *ret_message);

/* Logs and counts a child's failure, so that health reports repeats. Returns ERR_UNAVAILABLE.
 * `what` continues "the process NAME". */
MUST_CHECK struct error *child_blame(struct op *op, const struct child *child, const char *what);

/* Never blocks. The child is killed unless it ends by itself within a second. */
void child_stop(struct child *child);

#define AUTO_CHILD __attribute__((cleanup(child_stop))) struct child

/* A child's text as printable ASCII of a limited length. */
const char *child_text(struct arena *arena, struct slice text);

/* Fails if this user could start no child. If the kernel cannot confine one, health says so. */
MUST_CHECK struct error *children_check(struct op *op);

/* ---- The child's side ---- */

/* Each blocks. Once the server has stopped the child, they return false and an empty slice. */
bool child_tell(struct slice message);
struct slice child_listen(struct arena *arena);
