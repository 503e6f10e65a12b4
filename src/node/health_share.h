#pragma once

/* The share of failures among the latest outcomes at one exit of the server. It makes a finding of
 * any cause that turns clients away, also of one that has no signal. Any thread. */

#include "base/health.h"

#define HEALTH_SHARE_WINDOW 128

struct health_outcome {
	uint64_t at_ns;
	bool has_failed;
	uint64_t subject; /* a hash; 0: it differs from every other */
	uint64_t cause;   /* a hash of `root` without its numbers */
	char root[HEALTH_DETAIL_MAX],
		text[HEALTH_DETAIL_MAX]; /* the innermost error, and the chain */
};

struct health_share {
	enum health_concern concern;
	const char *problem, *advice;
	unsigned subjects; /* a finding needs failures of this many, */
	unsigned percent;  /* which are this much of the outcomes since the first of them */
	/* Private. */
	struct health_outcome *outcomes; /* a ring of HEALTH_SHARE_WINDOW */
	size_t total;
	struct health_share *next;
};

void health_share_register(struct health_share *share);

/* Records a success (NULL), or a failure that is this server's fault. An operation that was
 * cancelled, or that will be repeated where it may wait, has no outcome. */
void health_share_record(struct health_share *share, struct op *op, const struct error *err);

/* The same, but failures with one `subject`, such as a domain, count as one subject. */
void health_share_record_for(
	struct health_share *share, struct op *op, struct slice subject, const struct error *err);

/* Adds an outage for each share that is too high, so call it last. A finding that already quotes
 * the cause becomes the outage instead. Such a finding knows when its cause has gone, so the end of
 * an outage makes the shares forget their failures. */
void health_report_add_shares(struct health_report *report);

/* The arguments after the name are the public fields, by name. */
#define HEALTH_SHARE(variable, ...)                                                           \
	static struct health_outcome variable##_outcomes[HEALTH_SHARE_WINDOW];                \
	static struct health_share variable = {.outcomes = variable##_outcomes, __VA_ARGS__}; \
	__attribute__((constructor)) static void register_##variable(void)                    \
	{                                                                                     \
		health_share_register(&(variable));                                           \
	}                                                                                     \
	struct health_declared_##variable /* consumes the caller's semicolon */
