#pragma once

/* An in-memory engine with a single lock, for tests and the simulation. */

#include "storage/engine/engine.h"

/* If `is_atomic` is false, a CAS changes only its own partition, as on a distributed engine. */
struct engine *memory_engine_new(bool is_atomic);

/* Simulates a power cut: discards the RELAXED writes since the last durable one. */
void memory_engine_crash(struct engine *engine);
