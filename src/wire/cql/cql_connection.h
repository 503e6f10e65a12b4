#pragma once

/* One connection to one host: its socket, start-up handshake and streams. Any thread may send
 * requests and wait for them. The reactor thread reads responses and closes broken connections. The
 * owner's callbacks are never called with connection->lock held. */

#include <semaphore.h>
#include <sys/socket.h>

#include "base/sync.h"
#include "net/reactor.h"
#include "wire/cql/cql_frame.h"

struct cql_connection;
struct cql_identity;
struct cql_tls;

/* The settings that all connections of a cluster share. They are fixed before the first one
 * opens. */
struct cql_link {
	struct reactor *reactor;
	struct cql_tls *tls;           /* NULL: plain */
	struct cql_identity *identity; /* the hosts that may be sent requests */
	const char *user, *password, *password_file;
	bool compression;
	uint32_t max_requests;
	uint32_t connect_timeout_ms, heartbeat_ms, suspect_ms;
};

enum cql_connection_role {
	CQL_ROLE_REQUESTS,
	CQL_ROLE_CONTROL, /* registers for events */
};

/* These callbacks run on the reactor thread, with no lock held. */
struct cql_connection_events {
	/* `ready` and `closed` are each called at most once, in this order. */
	void (*ready)(struct cql_connection *connection, void *owner);
	void (*closed)(struct cql_connection *connection, void *owner);
	void (*event)(struct cql_connection *connection, void *owner, struct slice body);
};

struct cql_connection_config {
	const struct cql_link *link;
	const struct cql_connection_events *events;
	void *owner; /* outlives the reactor's thread */
	enum cql_connection_role role;
	uint8_t version;
	const char *keyspace;    /* NULL: none */
	const char *server_name; /* the name required in the TLS certificate; NULL: not checked */
	const char *address;     /* "127.0.0.1:9042", for messages and results */
	const struct sockaddr *socket_address;
	socklen_t socket_address_size;
};

/* Starts to connect without blocking, and returns a reference. Any thread may call it. */
struct cql_connection *cql_connection_open(const struct cql_connection_config *config);
struct cql_connection *cql_connection_ref(struct cql_connection *connection);
void cql_connection_unref(struct cql_connection *connection);

/* Asks the reactor thread to close the connection. Calls in flight end as lost. Any thread may call
 * it. */
void cql_connection_close(struct cql_connection *connection);

bool cql_connection_is_ready(struct cql_connection *connection);

/* Returns true while the connection awaits the response to its credentials, which may take longer
 * than the connect timeout. */
bool cql_connection_logs_in(struct cql_connection *connection);

uint32_t cql_connection_in_flight(const struct cql_connection *connection);
uint8_t cql_connection_version(const struct cql_connection *connection);
const char *cql_connection_address(const struct cql_connection *connection);

/* Why a connection ended. It is valid after the `closed` callback. */
enum cql_closing {
	CQL_CLOSING_LOST,    /* network failure, or closed by either side */
	CQL_CLOSING_VERSION, /* the host does not support the protocol version */
	CQL_CLOSING_REFUSED, /* credentials, keyspace or TLS were rejected */
	CQL_CLOSING_FOREIGN, /* the host is not a known member of the cluster */
};
enum cql_closing cql_connection_closing(const struct cql_connection *connection);
const char *cql_connection_why(const struct cql_connection *connection);

/* ---- requests ---- */

/* Wakes one thread when any of the calls that it began ends. Only that thread waits on it. It uses
 * a semaphore, because with a mutex the woken thread would at once block on the thread that woke
 * it. */
struct cql_waiter {
	sem_t ended;
	size_t due; /* posts still expected: calls neither abandoned nor seen to end */
};

void cql_waiter_init(struct cql_waiter *waiter);
/* Waits for outstanding posts, then destroys the waiter. The caller must first abandon all calls
 * that have not ended. */
void cql_waiter_done(struct cql_waiter *waiter);

/* Waits until a call has ended since the previous wait, or until the monotonic deadline. */
void cql_waiter_wait(struct cql_waiter *waiter, uint64_t deadline_ns);

struct cql_output;

/* One request on one connection. The caller owns the memory, and must keep it until the call has
 * ended or been abandoned. */
struct cql_call {
	struct cql_waiter *waiter;
	struct cql_connection *connection; /* holds a reference */
	struct cql_output *output;         /* queued bytes; guarded by connection->lock */
	uint16_t stream;
	/* The remaining members are final once the call has ended. */
	bool sent;     /* a byte of it was handed to the kernel */
	bool answered; /* false: lost or abandoned */
	uint8_t flags, opcode;
	struct slice body; /* owned, from malloc; NULL when empty */
	bool ended;        /* atomic; once set, only the caller touches the call */
};

/* Allocates a stream. Returns false if the connection is not ready or has no free stream. */
MUST_CHECK bool cql_call_begin(
	struct cql_call *call, struct cql_waiter *waiter, struct cql_connection *connection);

/* Sends a frame that was begun with cql_frame_begin() in a heap buffer, and takes ownership of the
 * buffer. With `hold`, the frame may stay queued until cql_connection_flush(). */
void cql_call_send(
	struct cql_call *call, struct buf *frame, uint8_t flags, enum cql_opcode opcode, bool hold);
void cql_connection_flush(struct cql_connection *connection);

bool cql_call_has_ended(const struct cql_call *call);

/* Ends the call without waiting for its response. Afterwards `sent` is final: a request whose
 * transmission had not begun is never sent. Returns false if the call had already ended. */
bool cql_call_abandon(struct cql_call *call);

/* Frees what an ended call holds. */
void cql_call_done(struct cql_call *call);

/* Sends a request, waits, and copies the decompressed response into the operation's arena. An ERROR
 * response counts as success. Without a response, returns ERR_TIMEOUT if the request was sent, and
 * otherwise ERR_UNAVAILABLE. */
MUST_CHECK struct error *cql_connection_ask(struct op *op, struct cql_connection *connection,
	struct buf *frame, enum cql_opcode opcode, uint64_t deadline_ns, uint8_t *ret_opcode,
	struct reader *ret_body);

/* Copies an answered call's response into the arena, decompressed. *ret_body starts after the
 * prelude. */
MUST_CHECK struct error *cql_call_take_answer(struct op *op, struct cql_call *call,
	struct cql_prelude *ret_prelude, struct reader *ret_body);
