#pragma once

/* Chooses and opens the event bus. */

#include "base/setting.h"
#include "storage/bus/bus.h"
#include "storage/engine/engine.h"

extern const struct setting event_bus_settings[];

/* Validates the chosen bus's settings. On ERR_INVALID, *ret_setting names the faulty one. */
MUST_CHECK struct error *event_bus_check(struct op *op, const char **ret_setting);

/* Opens the bus, but does not start it. The engine is borrowed until the bus is stopped. */
MUST_CHECK struct error *event_bus_open(struct op *op, struct engine *engine, struct bus **ret_bus);

/* Returns a health finding about the bus, in the arena, or NULL. */
const char *event_bus_fault(struct bus *bus, struct arena *arena);

/* Tries a new connection to RabbitMQ, if that is the bus and health does not report it yet. */
MUST_CHECK struct error *event_bus_probe(struct op *op, struct bus *bus);
