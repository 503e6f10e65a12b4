#pragma once

/* A bus within one process, for a single node and for tests with several. */

#include "storage/bus/bus.h"

/* The state that the nodes of one process share. The last node to close frees it. The argument
 * limits the queued notifications. */
struct local_hub;
struct local_hub *local_hub_new(size_t most);

/* Adds a node to the hub. */
struct bus *bus_local_new(struct local_hub *hub);
