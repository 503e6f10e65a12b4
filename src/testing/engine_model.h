#pragma once

/* A model of a Cassandra cluster: replicas in data centres, coordinators that may stop at any
 * message, hinted handoff, read repair and Paxos. All faults follow from a seed, and time comes
 * from base/clock. storage/consistency/levels.c turns it into an engine. Test code and simulation
 * only. Any thread may call. */

#include "storage/engine/replicated.h"

#define MODEL_CENTRES_MAX 2
#define MODEL_REPLICAS_MAX 5 /* per data centre */

struct model;

/* Parts per thousand. */
struct model_rates {
	unsigned lost;    /* messages to a replica that never arrive; a write may leave a hint */
	unsigned late;    /* messages to a replica that arrive after the coordinator gave up */
	unsigned unheard; /* replies from a replica that never arrive */
	unsigned refused; /* calls that no coordinator accepts */
	unsigned stopped; /* calls whose coordinator dies or pauses at any of its messages */
};

enum model_health {
	MODEL_UP,
	MODEL_SLOW, /* processes every message, but half of its replies are lost */
	MODEL_DOWN,
};

/* Creates `centres` data centres with `replicas` each. The caller and every store made from the
 * model each hold a reference. */
struct model *model_new(unsigned centres, unsigned replicas, uint64_t seed);
void model_free(struct model *model);

void model_set_rates(struct model *model, const struct model_rates *rates);
void model_set_health(
	struct model *model, unsigned centre, unsigned replica, enum model_health health);

/* Cut: no message passes between data centres. */
void model_set_cut(struct model *model, bool is_cut);

/* Deliver or discard all delayed messages and hints. Those for an unreachable replica cannot be
 * delivered, and stay. */
void model_deliver_late(struct model *model);
void model_drop_late(struct model *model);

/* A full repair: every replica gets the newest of each row. */
void model_repair(struct model *model);

/* Ends the period in which a paused coordinator may resume a CAS that its client has abandoned:
 * each is resumed now or dropped, at random. Delayed messages stay. */
void model_end_paused(struct model *model);

/* A client's way to the cluster from one data centre. Data centre n is called "dc" and n + 1, and
 * op->via chooses the coordinators. */
struct replicated *model_store_new(struct model *model, unsigned centre);

/* Simulates a crash of the client. Its new calls are refused, but those in progress continue. */
void model_store_set_down(struct replicated *store, bool is_down);

/* `run` is called around messages, so that a simulation can switch threads. */
void model_store_on_step(struct replicated *store, void (*run)(void *context), void *context);
