#pragma once

/* A bus over LISTEN and NOTIFY. Every node gets every notification. The nodes that have workers
 * divide the accounts among themselves. Work is not acknowledged. When one of those nodes stops
 * responding, the other nodes' workers are told that they may have missed notifications. */

#include "storage/bus/bus.h"
#include "storage/engine/engine.h"

/* The engine is one of engine/postgresql. It is borrowed until bus_stop() has returned. */
struct bus *bus_postgresql_new(struct engine *engine);
