#pragma once

/* Child processes for code that reads untrusted input. A child has only the descriptors that it is
 * given. It cannot open a file, make a connection, send a signal or start a program, and its memory
 * is a copy of the spawner's, not the server's. Thread-safe. */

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
	/* The child may also create sockets, but cannot connect them: connect(2) raises SIGSYS,
	 * whose handler can replace the socket by one that the server has connected. */
	CHILD_ASKS_FOR_SOCKETS,
};

struct child_kind {
	const char *name; /* of the process; unique, and at most 15 characters */
	enum child_power power;
	/* May be NULL. Runs in the spawner before the fork, to load once what would be too slow to
	 * load in each child. */
	void (*warm_up)(struct slice setup);
	/* May be NULL. Runs in the child before it is confined, so it must not read untrusted
	 * input. */
	struct error *(*prepare)(struct op *op, struct slice setup);
	/* The child ends when this returns. */
	void (*run)(struct op *op, struct slice setup);
	struct child_kind *next; /* private */
};

void child_register(struct child_kind *kind);

/* Defines a kind of child. Constructor priority 200 registers it before become_spawner() runs. */
#define CHILD_KIND(variable, ...)                                               \
	struct child_kind variable = {__VA_ARGS__};                             \
	__attribute__((constructor(200))) static void register_##variable(void) \
	{                                                                       \
		child_register(&(variable));                                    \
	}                                                                       \
	struct child_declared_##variable /* consumes the caller's semicolon */

/* ---- The server's side ---- */

/* The number of children for outgoing mail that fit into memory.limit. Set it before threads
 * start. */
extern size_t children_planned_max;

struct child {
	const struct child_kind *kind; /* NULL if no child is running */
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

/* Logs and counts a child's failure, so that the health check reports repeated ones. Returns
 * ERR_UNAVAILABLE. `what` completes a sentence that begins "the process NAME". */
MUST_CHECK struct error *child_blame(struct op *op, const struct child *child, const char *what);

/* Never blocks. The child is killed unless it ends by itself within a second. */
void child_stop(struct child *child);

#define AUTO_CHILD __attribute__((cleanup(child_stop))) struct child

/* A child's text as printable ASCII of a limited length. */
const char *child_text(struct arena *arena, struct slice text);

/* Fails if the server's user may not execute its own program, which starting a child requires. If
 * the kernel cannot confine children, that becomes a health finding. */
MUST_CHECK struct error *children_check(struct op *op);

/* ---- The child's side ---- */

/* These two send a message to the server and receive one from it. Both block. Once the server has
 * stopped the child, they return false and an empty slice. */
bool child_tell(struct slice message);
struct slice child_listen(struct arena *arena);
