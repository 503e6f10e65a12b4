#pragma once

/* A bus over RabbitMQ. Notifications go to one topic exchange, with the account's slot as the
 * routing key. Each node has its own queue, which lasts as long as its connection and is bound to
 * the slots that it watches. Each work group has a durable quorum queue, which all its nodes
 * consume. */

#include "base/setting.h"
#include "storage/bus/bus.h"

#define RABBITMQ_CLOSING_MS 500

struct rabbitmq_host {
	const char *name;
	uint16_t port;
};

struct rabbitmq_options {
	const struct rabbitmq_host *hosts;
	size_t host_count;
	const char *user;
	const char *password;
	/* Its last valid secret replaces `password`; see base/secret_file.h. */
	const char *password_file;
	const char *vhost;
	const char *prefix; /* the prefix of the exchange and queue names */
	bool tls;
	const char *tls_ca;          /* NULL: the system's CAs */
	const char *tls_certificate; /* NULL: none */
	const char *tls_key;
	uint64_t waiting;      /* maximum notifications waiting to be sent */
	uint64_t prefetch;     /* maximum unacknowledged notifications per work group */
	uint64_t timeout_ms;   /* for connecting, and for each request */
	uint64_t heartbeat_ms; /* rounded down to whole seconds */
	uint64_t reconnect_max_ms;
	uint64_t closing_ms; /* time to send the last notifications, and again to close */
};

extern const struct setting rabbitmq_settings[];

/* Returns true if bus.hosts is set. */
bool rabbitmq_is_configured(void);

/* Reads the bus.* settings into the operation's arena. On ERR_INVALID, *ret_setting names the
 * faulty one. */
MUST_CHECK struct error *rabbitmq_read_settings(
	struct op *op, struct rabbitmq_options *ret_options, const char **ret_setting);

/* Copies the options; connects after bus_start. */
struct bus *bus_rabbitmq_new(const struct rabbitmq_options *options);

/* Logs in to any host on a new connection. The bus is from bus_rabbitmq_new. Any thread. */
MUST_CHECK struct error *rabbitmq_probe(struct op *op, struct bus *bus);
