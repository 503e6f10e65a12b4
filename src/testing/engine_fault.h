#pragma once

/* Wraps an engine and injects failures, either into the n-th call or at random. A seed makes a run
 * repeatable. Test code and simulation only. */

#include "storage/engine/engine.h"

enum fault {
	FAULT_NONE,
	FAULT_REFUSED,               /* ERR_UNAVAILABLE: nothing is written */
	FAULT_UNCERTAIN_APPLIED,     /* ERR_UNCERTAIN, and the write is applied */
	FAULT_UNCERTAIN_NOT_APPLIED, /* ERR_UNCERTAIN, and the write is never applied */
	/* ERR_UNCERTAIN; applied later (a CAS only if its condition still holds) */
	FAULT_UNCERTAIN_LATER,
};

enum fault_class { FAULT_READS = 1, FAULT_WRITES = 2, FAULT_CAS = 4 };

/* Rates per thousand calls of each class. */
struct fault_rates {
	unsigned refused_reads;
	unsigned refused_writes;
	unsigned uncertain_writes; /* split evenly among the three uncertain faults */
	unsigned refused_cas;
	unsigned uncertain_cas;
};

/* Takes ownership of `inner`, and closes it when it is closed. */
struct engine *fault_engine_new(struct engine *inner, uint64_t seed);

void fault_set_rates(struct engine *engine, const struct fault_rates *rates);

/* Injects `planned` once, into the n-th following call of these classes. 1 is the next call. */
void fault_on_call(struct engine *engine, unsigned classes, unsigned n, enum fault planned);

/* While the engine is down, every call fails with ERR_UNAVAILABLE and writes nothing. */
void fault_set_down(struct engine *engine, bool is_down);

/* Fails all gets and scans but READ_RELAXED ones, as when too few replicas are left. */
void fault_set_short_sighted(struct engine *engine, bool is_short_sighted);

/* Discard or apply the writes that FAULT_UNCERTAIN_LATER has delayed. */
void fault_drop_late(struct engine *engine);
void fault_apply_late(struct engine *engine);

/* `run` is called before and after each engine call, so that a simulation can switch threads. */
void fault_on_step(struct engine *engine, void (*run)(void *context), void *context);
