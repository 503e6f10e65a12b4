#pragma once

/* Publishes messages to an existing AMQP exchange, one at a time, and waits for the broker's
 * confirmation. Any thread. */

#include "base/op.h"

struct exchange_address {
	bool uses_tls;
	const char *host, *vhost, *name;
	uint16_t port;
};

bool exchange_is_url(struct slice url);

/* Parses amqp[s]://HOST[:PORT][/VHOST]/EXCHANGE, which may have percent escapes. The strings are in
 * the arena. */
bool exchange_parse_url(
	struct arena *arena, struct slice url, struct exchange_address *ret_address);

struct exchange;

/* The URL must be valid. If `ca_file` is NULL, the system's CAs are used. The connection is opened
 * on first use. */
struct exchange *exchange_new(struct slice url, const char *ca_file, uint64_t timeout_ms);
void exchange_free(struct exchange *exchange); /* accepts NULL */

struct exchange_message {
	struct slice routing_key;
	const char *id;
	struct slice body; /* JSON */
};

/* Publishes a message. `login` is "user:password". The call also fails if the exchange routes the
 * message to no queue. */
MUST_CHECK struct error *exchange_publish(struct op *op, struct exchange *exchange,
	const char *login, const struct exchange_message *message);
