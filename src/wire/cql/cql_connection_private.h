#pragma once

/* This header is private to cql_connection.c, cql_output.c, cql_input.c, cql_start.c and
 * cql_call.c. */

#include <event2/event.h>
#include <sys/socket.h>

#include "base/buf.h"
#include "wire/cql/cql_connection.h"
#include "wire/cql/cql_tls.h"

enum cql_phase {
	CQL_PHASE_CONNECTING,
	CQL_PHASE_HANDSHAKE, /* TLS */
	CQL_PHASE_STARTING,  /* the CQL handshake in cql_start.c */
	CQL_PHASE_READY,
	CQL_PHASE_CLOSED,
};

/* The bytes of one outgoing request, owned by the connection's output queue. */
struct cql_output {
	struct cql_output *next;
	struct cql_call *call; /* NULL: an internal frame, or the call has ended */
	struct buf bytes;      /* heap */
	size_t taken;          /* bytes that the kernel or OpenSSL has accepted */
	bool begun;            /* can no longer be withdrawn */
};

enum cql_stream_state { CQL_STREAM_FREE, CQL_STREAM_BUSY, CQL_STREAM_ORPHAN };

struct cql_stream {
	struct cql_call *call; /* set while the stream is busy */
	enum cql_stream_state state;
};

struct cql_connection {
	struct cql_connection_config config; /* its strings and address are owned */
	uint32_t references;
	char *address, *keyspace, *server_name;
	struct sockaddr_storage socket_address;

	/* Only the reactor thread writes these. */
	struct event *readable, *writable, *timer;
	struct buf input;   /* heap: bytes as received */
	size_t input_taken; /* bytes of `input` already consumed */
	struct buf frames;  /* heap: payload unpacked from segments */
	size_t frames_taken;
	bool segmented;
	bool received;        /* data arrived since the last heartbeat check */
	bool heartbeat_waits; /* a heartbeat awaits its response */
	unsigned start_step;  /* of cql_start.c */
	unsigned auth_rounds;
	bool compression; /* agreed */
	bool notified_ready;
	struct reactor_task attend;

	struct mutex lock;
	/* Guarded by connection->lock. */
	enum cql_phase phase;
	bool is_broken;    /* to be closed by the reactor's thread */
	bool is_attending; /* the task is posted */
	bool is_sending;   /* a thread is in sendmsg() and has released the lock */
	bool is_suspect;   /* a request went unanswered: send a heartbeat */
	bool logs_in;
	int fd;
	SSL *ssl;
	struct cql_output *first_output, **last_output;
	struct cql_stream *streams; /* stream 0 is for heartbeats and start-up */
	uint16_t *free_streams;     /* a stack */
	size_t free_count, stream_count, orphan_count;
	uint32_t in_flight; /* also read without the lock */
	enum cql_closing closing;
	char why[200];
};

/* Marks the connection for closing. Only the first reason is kept. The caller holds
 * connection->lock. */
void cql_connection_break(struct cql_connection *connection, enum cql_closing closing,
	const char *format, ...) PRINTF_LIKE(3, 4);

/* Schedules the reactor thread to do the connection's pending work: connect, wait for the socket to
 * become writable, send a heartbeat, or close. The caller holds connection->lock. */
void cql_connection_attend(struct cql_connection *connection);

/* Sets the connection's timer, replacing any earlier setting. Runs on the reactor thread. */
void cql_connection_set_timer(struct cql_connection *connection, uint32_t delay_ms);

/* cql_output.c. Callers of these functions hold connection->lock. */
void cql_output_add(struct cql_connection *connection, struct cql_call *call, struct buf *bytes);
/* Writes as much of the queue as the socket accepts, unless another thread is already writing. An
 * error breaks the connection. Without TLS, connection->lock is released during each write. */
void cql_output_flush(struct cql_connection *connection);
/* Removes a request from the queue. Returns false if its transmission has begun. */
bool cql_output_take_back(struct cql_connection *connection, struct cql_output *output);
void cql_output_free_all(struct cql_connection *connection);

/* cql_input.c: reads and dispatches responses. Runs on the reactor thread, with no lock held. */
void cql_input_read(struct cql_connection *connection);

/* cql_start.c. These run on the reactor thread, which holds connection->lock. */
void cql_start_begin(struct cql_connection *connection);
/* Has the host not yet replied to the first request, sent without TLS? */
bool cql_start_may_need_tls(const struct cql_connection *connection);
void cql_start_answer(struct cql_connection *connection, const struct cql_frame *frame);

/* cql_call.c */
void cql_stream_table_init(struct cql_connection *connection);
/* Delivers a response to its stream. Returns false if no response was expected there. The caller
 * holds connection->lock, and wakes *ret_waiter after releasing it. *ret_waiter is left unchanged
 * if the call was abandoned. */
bool cql_call_answer(struct cql_connection *connection, const struct cql_frame *frame,
	struct cql_waiter **ret_waiter);
void cql_waiter_wake(struct cql_waiter *waiter);
/* Ends every call in flight as lost. The caller holds connection->lock. */
void cql_call_lose_all(struct cql_connection *connection);

/* Sends an internal frame on stream 0, and takes ownership of it. The caller holds
 * connection->lock. */
void cql_connection_send_own(
	struct cql_connection *connection, struct buf *frame, enum cql_opcode opcode);
