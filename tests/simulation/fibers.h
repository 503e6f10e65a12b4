#pragma once

/* Runs many clients on one thread, each as a fiber that runs until it waits. The seed decides which
 * one runs next and how far the virtual clock advances, so a run is exactly repeatable. */

#include "base/macros.h"

/* An odd seed also makes most page, batch and cache limits tiny. */
void fibers_init(uint64_t seed, int planted_bug);
void fibers_done(void);

/* Starts a fiber that reads the clock of `node`. */
void fiber_start(int node, void (*run)(void *argument), void *argument);

/* Runs until every fiber has ended. */
void fibers_run(void);

/* The node of the running fiber. */
int fiber_node(void);

/* Sets the offset of a node's real-time clock from the true time. */
void fibers_set_skew(int node, int64_t skew_us);

void fiber_yield(void);

/* Random numbers that follow from the seed. */
uint64_t sim_random(void);
unsigned sim_below(unsigned bound);
