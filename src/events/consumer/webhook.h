#pragma once

/* Consumers that tell other systems of changes by HTTP POST, signed with HMAC-SHA256, or by AMQP.
 * Each is a consumer of its own, `webhook-NAME`, so that a receiver that is down holds up no other.
 */

#include "base/setting.h"
#include "events/consumer/consumer.h"

extern const struct setting webhook_settings[];

#define WEBHOOKS_MAX 16

enum webhook_event {
	WEBHOOK_DELIVERED = 1, /* a message was delivered, appended or copied */
	WEBHOOK_MOVED = 2,     /* a message was moved within the account */
	WEBHOOK_FLAGGED = 4,
	WEBHOOK_EXPUNGED = 8,
	WEBHOOK_MAILBOX = 16, /* created, renamed or deleted */
	WEBHOOK_ACL = 32,
	WEBHOOK_QUOTA = 64,
	WEBHOOK_SENT = 128,
	WEBHOOK_CALENDAR = 256,
	WEBHOOK_RELAYED = 512,
	WEBHOOK_DELAYED = 1024,
	WEBHOOK_BOUNCED = 2048,
};

/* 0 if no event has this name. */
unsigned webhook_event_named(struct slice name);

struct webhook_options {
	struct slice name;
	struct slice url;
	struct slice secret_file; /* its first line is the key; for AMQP, user:password */
	unsigned events;          /* enum webhook_event */
};

/* Parses lines of the form "name url secret-file event,event…", skipping empty lines and '#'
 * comments. The options point into `text`. ERR_INVALID names the faulty line. */
MUST_CHECK struct error *webhooks_parse(struct op *op, struct slice text,
	struct webhook_options ret_options[static WEBHOOKS_MAX], size_t *ret_count);

/* Reads the file that webhook.hooks names, if any, and checks its secret files. Returns ERR_INVALID
 * if they are unusable. */
MUST_CHECK struct error *webhooks_read(
	struct op *op, struct webhook_options ret_options[static WEBHOOKS_MAX], size_t *ret_count);

/* Creates the consumer for one webhook. It borrows the store and copies the options. */
void webhook_consumer(struct mail_store *store, const struct webhook_options *options,
	struct consumer *ret_consumer);

/* Builds the JSON body, which is empty if the commit has none of the `wanted` events. */
MUST_CHECK struct error *webhook_body(struct op *op, struct mail_store *store,
	const struct consumer_event *event, unsigned wanted, struct slice *ret_body);

/* Returns "key=…, time=…, sha256=…". The HMAC covers the time in seconds, a dot, and the body.
 * `key` is the first four bytes of the key's SHA-256. */
const char *webhook_signature(
	struct arena *arena, struct slice key, uint64_t time_s, struct slice body);
