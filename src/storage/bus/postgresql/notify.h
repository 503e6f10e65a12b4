#pragma once

/* A bus over LISTEN and NOTIFY. Every node gets every notification. The nodes that have workers
 * divide the accounts among themselves. Work is not acknowledged: when one of them falls silent,
 * the others are told that they may have missed some. */

#include "storage/bus/bus.h"
#include "storage/engine/engine.h"

/* The engine is one of engine/postgresql. It is borrowed until bus_stop() has returned. */
struct bus *bus_postgresql_new(struct engine *engine);
