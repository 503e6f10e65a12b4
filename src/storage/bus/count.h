#pragma once

/* The events that every bus implementation counts in its metrics. Private to bus/. */

#include "storage/bus/bus.h"

enum bus_event {
	BUS_PUBLISHED, /* sent to the broker */
	BUS_CONFIRMED,
	BUS_REFUSED,  /* refused by the broker */
	BUS_RETURNED, /* returned by the broker, because no queue is bound for it */
	BUS_DROPPED,  /* the queue was full, or the send failed */
	BUS_RECEIVED,
	BUS_MALFORMED,
	BUS_CONNECTED,
	BUS_DISCONNECTED,
};

void bus_count(enum bus_event event, size_t count);
