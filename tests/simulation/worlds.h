#pragma once

/* The stores that a scenario runs on, from strongest to weakest: an embedded engine with atomic
 * writes, one that writes one partition at a time, and a cluster of replicas. */

#include "simulation/clients.h"

/* Chooses a store at random, and opens an engine on it for each node. */
void world_open(struct sim_world *w);
/* A cluster of two data centres, with one node in each. */
void world_open_two_centres(struct sim_world *w);

/* The other data centre is lost for good, and this node restarts with only its own. */
void world_keep_only(struct sim_world *w, int number);

void world_close(struct sim_world *w);

/* Chooses random fault rates, or turns faults off. */
void world_set_faults(struct sim_world *w, bool on);

/* Delivers everything that was delayed: paused coordinators resume, and hints reach their
 * replicas. */
void world_settle(struct sim_world *w);

/* Resumes or drops each paused coordinator. Hints stay delayed. */
void world_end_paused(struct sim_world *w);

/* While a node is down, the store refuses all of its requests. */
void world_set_node_down(struct sim_world *w, int number, bool is_down);

/* Runs the engine's probes. Each node calls this periodically. */
void world_work(struct sim_world *w, int number);

/* A fiber that changes the health of replicas and cuts the link, while any client is running. */
void world_weather(void *argument);
