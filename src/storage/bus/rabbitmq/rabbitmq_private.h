#pragma once

/* Private to bus/rabbitmq. librabbitmq is not thread-safe, so one thread (rabbitmq_thread.c) owns
 * the connection. Other threads leave their requests in `struct rabbitmq`, under its lock. The
 * library handles heartbeats only during its calls, and never reconnects by itself. */

#include <sys/time.h>

#include "base/sync.h"
#include "storage/bus/count.h"
#include "storage/bus/notification_format.h"
#include "storage/bus/outbox.h"
#include "storage/bus/rabbitmq/library.h"
#include "storage/bus/rabbitmq/rabbitmq.h"
#include "storage/bus/slots.h"

/* The channels: two for publishing, of which one is in use at a time, one for watched accounts, and
 * one for each work group. */
#define CHANNEL_PUBLISH 1
#define CHANNEL_PUBLISH_OTHER 2
#define CHANNEL_WATCH 3
#define CHANNEL_WORK 4
#define CHANNELS (CHANNEL_WORK + BUS_WORKERS_MAX)

/* The maximum number of unconfirmed notifications. It is small enough to fit in the socket buffers,
 * so a broker that stops reading cannot block the thread in a send. */
#define WINDOW 256

struct published {
	struct queued_notification entry;
	enum notification_kind kind;
	bool is_confirmed;
	bool is_refused; /* ignore later confirmations; the notification will be sent again */
};

/* A message that is being received. Its frames arrive in order on its channel. */
struct incoming {
	enum { INCOMING_NONE, INCOMING_DELIVERY, INCOMING_RETURN } kind;
	uint64_t tag;
	uint64_t size, received;
	char bytes[NOTIFICATION_BYTES];
};

struct rabbitmq_link {
	amqp_connection_state_t connection;
	char queue[256]; /* the broker's name for this node's own queue */
	struct incoming incoming[CHANNELS];
	uint64_t watch_tag; /* the last delivery tag that is not acknowledged; 0: none */
	size_t watch_unacknowledged;
	amqp_channel_t publishing;
	uint64_t renew_ns; /* when to switch to the other channel; 0: no need */
	/* A ring of unconfirmed notifications, from first_tag up to next_tag. */
	struct published window[WINDOW];
	uint64_t first_tag, next_tag;
	uint64_t ping_ns; /* when the next ping is due */
	bool has_ping_reply;
};

struct rabbitmq {
	struct bus bus;
	struct op op; /* its arena holds the options' texts */
	struct rabbitmq_options options;
	uint64_t origin;
	struct outbox outbox;
	int event_fd; /* wakes the thread */
	_Atomic uint64_t pong_ns;
	/* Since when we have waited for a confirmation without getting any, or 0. It detects a
	 * broker that answers pings but accepts no notifications, as when a group's queue has lost
	 * its majority. */
	_Atomic uint64_t waiting_ns;

	struct mutex lock; /* guards the fields below, down to `thread` */
	struct condition changed;
	bool is_started, is_stopping, has_ended;
	struct slots slots;
	uint64_t slot_empty_ns[SLOT_COUNT];
	bool is_bound[SLOT_COUNT]; /* the broker confirmed the binding on this connection */
	struct account_id *fresh;  /* accounts first watched while their slot was unbound */
	size_t fresh_count;
	struct bus_work *done; /* finished work that is still to be acknowledged */
	size_t done_count;
	bool is_connected;
	uint64_t since_ns;
	const struct rabbitmq_host *host;
	char trouble[256];
	int socket; /* -1 if none; a stop that times out shuts it down */
	uint64_t unconfirmed;

	pthread_t thread;
	/* Only the bus thread uses these. */
	struct rabbitmq_link link;
	uint32_t generation;             /* counts connections; 0 before the first */
	struct published unsent[WINDOW]; /* unconfirmed when their connection or channel closed */
	size_t unsent_count;
	size_t next_host;
	uint64_t warned_ns;
	uint64_t gap_ns;     /* earliest time for the next gap notification */
	uint64_t refused_ns; /* since when the broker has refused everything, or 0 */
};

/* ---- rabbitmq_connect.c ---- */

MUST_CHECK struct error *rabbitmq_open_socket(struct op *op, const struct rabbitmq_options *options,
	const struct rabbitmq_host *host, amqp_connection_state_t connection);

/* Connects to a host and declares everything. */
MUST_CHECK struct error *rabbitmq_connect(
	struct op *op, struct rabbitmq *rabbitmq, const struct rabbitmq_host *host);

/* Closes the connection. With `is_clean` it first tries the closing handshake, with a short
 * timeout. */
void rabbitmq_disconnect(struct rabbitmq *rabbitmq, bool is_clean);

/* Bindings and published messages must use these same names. */
const char *rabbitmq_exchange(struct op *op, const struct rabbitmq *rabbitmq, bool skips_groups);
const char *rabbitmq_slot_key(struct op *op, unsigned slot);

/* These convert the library's results to errors. */
MUST_CHECK struct error *rabbitmq_check_reply(
	struct op *op, amqp_rpc_reply_t reply, const char *what);
MUST_CHECK struct error *rabbitmq_check_status(struct op *op, int status, const char *what);

/* Converts the broker's reason for closing a channel or the connection to an error. */
struct error *rabbitmq_closed(struct op *op, const amqp_method_t *method);

/* Opens a channel whose messages are confirmed. */
MUST_CHECK struct error *rabbitmq_open_publishing(
	struct op *op, struct rabbitmq *rabbitmq, amqp_channel_t channel);

/* Binds this node's queue to the watched slots, and unbinds those that have not been watched for a
 * while. */
MUST_CHECK struct error *rabbitmq_bind_slots(struct op *op, struct rabbitmq *rabbitmq);

/* ---- rabbitmq_send.c ---- */

/* Publishes queued notifications while the window has room. */
MUST_CHECK struct error *rabbitmq_publish_waiting(struct op *op, struct rabbitmq *rabbitmq);
/* Switches to the other publishing channel if the broker has refused a message on this one. */
MUST_CHECK struct error *rabbitmq_renew_publishing(struct op *op, struct rabbitmq *rabbitmq);

MUST_CHECK struct error *rabbitmq_ping(struct op *op, struct rabbitmq *rabbitmq);
MUST_CHECK struct error *rabbitmq_acknowledge(struct op *op, struct rabbitmq *rabbitmq);
void rabbitmq_confirm(struct rabbitmq *rabbitmq, uint64_t tag, bool is_multiple, bool is_taken);

/* Saves the unconfirmed notifications, to be sent first on the next connection or channel. */
void rabbitmq_keep_unconfirmed(struct rabbitmq *rabbitmq);

/* ---- rabbitmq_receive.c ---- */

/* Handles what has arrived; does not wait. */
MUST_CHECK struct error *rabbitmq_receive(struct op *op, struct rabbitmq *rabbitmq);

/* ---- rabbitmq_thread.c ---- */

void *rabbitmq_run(void *argument);

void rabbitmq_wake(struct rabbitmq *rabbitmq);

/* Sets a TLS socket's client certificate from the configured files, or to the last valid one if the
 * files are invalid. */
MUST_CHECK struct error *rabbitmq_use_identity(
	struct op *op, const struct rabbitmq_options *options, amqp_socket_t *socket);
