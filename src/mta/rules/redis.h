#pragma once

/* Rate counters in Redis. A background thread makes the connections, so a caller never waits for a
 * server that is known to be down. Any thread. */

#include "mta/rules/limiter.h"

struct redis;

/* Checks the redis.* settings. *ret_setting names the one at fault. */
MUST_CHECK struct error *redis_check(struct op *op, const char **ret_setting);

/* *ret_redis is NULL if none is configured. A server that is down is not an error. */
MUST_CHECK struct error *redis_open(struct op *op, struct redis **ret_redis);
void redis_close(struct redis *redis); /* may be NULL */

/* Like limiter_charge(). Returns false if Redis gave no answer. */
bool redis_charge(struct redis *redis, const struct rate_charge *charge, bool is_dry_run,
	enum rate_measure *ret_exceeded);

/* Logs in on a new connection, unless health already reports Redis. */
MUST_CHECK struct error *redis_probe(struct op *op);
