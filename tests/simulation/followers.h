#pragma once

/* The followers of the log on each node: a consumer, the usage count, and a model of a shared
 * index. A crash loses their queues. Every commit must still reach each of them by its marker's
 * last visit. All functions do nothing unless the world has `has_followers`. */

#include "simulation/clients.h"

/* Call these after the node's store is made, and before it is freed. */
void followers_start(struct sim_world *w, int node);
void followers_stop(struct sim_world *w, int node);

/* Gives each follower of the node a turn, if one is due. */
void followers_work(struct sim_world *w, int node);

void followers_check(struct sim_world *w);
