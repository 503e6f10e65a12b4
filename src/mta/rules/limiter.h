#pragma once

/* The counters of rate limits: in Redis if it is configured and responds, otherwise in a table of
 * fixed size in memory. A counter's period starts with its first use. Any thread. */

#include "base/op.h"

enum rate_measure { RATE_MESSAGES, RATE_RECIPIENTS, RATE_BYTES, RATE_MEASURES };

struct rate_limit {
	uint64_t period_ms;
	uint64_t max[RATE_MEASURES]; /* 0: no limit */
};

struct rate_charge {
	uint8_t key[16]; /* a hash */
	struct rate_limit limit;
	int64_t amounts[RATE_MEASURES]; /* negative: a refund */
};

struct limiter;

MUST_CHECK struct error *limiter_open(struct op *op, struct limiter **ret_limiter);
void limiter_close(struct limiter *limiter); /* may be NULL */

/* If a measure would exceed its limit, this returns that measure and counts nothing. Otherwise it
 * returns RATE_MEASURES. */
enum rate_measure limiter_charge(
	struct limiter *limiter, const struct rate_charge *charge, bool is_dry_run);
