#pragma once

/* Health signals: how a store or a background loop tells the health check that it keeps failing.
 * A signal is declared beside the code that it describes, like a metric. Any thread may use it. */

#include "base/op.h"

#define HEALTH_DETAIL_MAX 400

struct health_signal {
	const char *problem; /* what is wrong and what to do, as one sentence */
	unsigned threshold;  /* consecutive failures that make it a finding */
	/* Private. */
	unsigned failures;
	char detail[HEALTH_DETAIL_MAX];
	struct health_signal *next;
};

void health_register(struct health_signal *signal);

/* Records the result of one attempt. Success (NULL) clears the signal, and takes no lock if it was
 * clear. ERR_CANCELLED changes nothing. */
void health_record(struct health_signal *signal, struct op *op, const struct error *err);

/* Makes the signal a finding at once, whatever its threshold. `detail` is copied. */
void health_raise(struct health_signal *signal, const char *detail);
void health_clear(struct health_signal *signal);

/* One "problem: detail" text for each signal that has reached its threshold, in the arena. */
void health_findings(struct arena *arena, struct slice **ret_findings, size_t *ret_count);

#define HEALTH_SIGNAL(variable, failures_in_a_row, problem_text)              \
	static struct health_signal variable = {                              \
		.problem = (problem_text), .threshold = (failures_in_a_row)}; \
	__attribute__((constructor)) static void register_##variable(void)    \
	{                                                                     \
		health_register(&(variable));                                 \
	}                                                                     \
	struct health_declared_##variable /* takes the semicolon */
