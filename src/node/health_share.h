#pragma once

/* Tracks a failure rate: the share of failures among the latest outcomes of one kind, such as
 * logins or incoming mail. A high rate becomes a health finding, even if no health signal covers
 * its cause. Any thread. */

#include "base/health.h"

#define HEALTH_SHARE_WINDOW 128

struct health_outcome {
	uint64_t at_ns;
	bool has_failed;
	uint64_t subject; /* a hash of the failure's subject; 0: unlike every other subject */
	uint64_t cause;   /* a hash of `root` without its numbers */
	char root[HEALTH_DETAIL_MAX],
		text[HEALTH_DETAIL_MAX]; /* the innermost error's message, and the whole chain */
};

struct health_share {
	enum health_concern concern;
	const char *problem, *advice;
	unsigned subjects; /* A finding requires failures of at least this many subjects. */
	/* The failures must also be at least this percentage of the outcomes since the first
	 * failure. */
	unsigned percent;
	/* Private. */
	struct health_outcome *outcomes; /* a ring of HEALTH_SHARE_WINDOW */
	size_t total;
	struct health_share *next;
};

void health_share_register(struct health_share *share);

/* Records a success if `err` is NULL, and otherwise a failure, which must be this server's fault.
 * Nothing is recorded for an operation that was cancelled, or that will be repeated on a thread
 * that may block. */
void health_share_record(struct health_share *share, struct op *op, const struct error *err);

/* Like health_share_record(), but all failures with the same `subject`, such as a domain, count as
 * one towards `subjects`. */
void health_share_record_for(
	struct health_share *share, struct op *op, struct slice subject, const struct error *err);

/* Adds an outage for each failure rate that is too high. Call it after all other findings are
 * added, because a finding that already quotes the cause is marked as the outage instead. When such
 * an outage ends, its cause is known to be gone, so all recorded outcomes are discarded. */
void health_report_add_shares(struct health_report *report);

/* Defines and registers a struct health_share. The further arguments are designated initialisers
 * for its public fields. */
#define HEALTH_SHARE(variable, ...)                                                           \
	static struct health_outcome variable##_outcomes[HEALTH_SHARE_WINDOW];                \
	static struct health_share variable = {.outcomes = variable##_outcomes, __VA_ARGS__}; \
	__attribute__((constructor)) static void register_##variable(void)                    \
	{                                                                                     \
		health_share_register(&(variable));                                           \
	}                                                                                     \
	struct health_declared_##variable /* consumes the caller's semicolon */
