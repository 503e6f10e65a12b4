#pragma once

/* How a hint travels. Pure. */

#include "storage/bus/bus.h"

enum notification_kind {
	NOTIFICATION_CHANGED = 1, /* an account has changed */
	NOTIFICATION_GAP = 2,     /* hints were dropped before they were sent */
	NOTIFICATION_PING = 3,    /* a node to itself */
};

struct notification_message {
	enum notification_kind kind;
	uint64_t origin; /* drawn at random by each node at its start */
	struct bus_notification hint;
};

#define NOTIFICATION_BYTES 34

void notification_format(
	const struct notification_message *message, char ret_bytes[static NOTIFICATION_BYTES]);

/* False: it is none, or of a later program. */
bool notification_parse(struct slice bytes, struct notification_message *ret_message);
