#pragma once

/* Health signals: how a store or a background loop tells the health check that it keeps failing.
 * A signal is declared beside the code that it describes, like a metric. Any thread may use it. */

#include "base/op.h"

#define HEALTH_DETAIL_MAX 400

/* The part of the server that a finding is about. */
enum health_concern {
	HEALTH_SERVICE,
	HEALTH_STORAGE,
	HEALTH_READ_LEVEL,
	HEALTH_WRITE_LEVEL,
	HEALTH_DELETE_LEVEL,
	HEALTH_UNCERTAIN,
	HEALTH_PROJECTIONS,
	HEALTH_INDEX,
	HEALTH_EVENTS,
	HEALTH_NODES,
	HEALTH_DATA_CENTRES,
	HEALTH_TASKS,
	HEALTH_QUEUE,
	HEALTH_REPOSITORIES,
	HEALTH_FILTERS,
	HEALTH_LOGINS,
	HEALTH_CONCERN_COUNT,
};

/* As the admin API has them; ends with NULL. */
extern const char *const health_concern_names[HEALTH_CONCERN_COUNT + 1];

/* A finding without traits is a warning, whose cause other nodes may see too. */
enum health_trait {
	HEALTH_IS_OUTAGE = 1, /* mail or logins fail */
	HEALTH_IS_LOCAL = 2,  /* the same finding on another node has another cause */
};

struct health_finding {
	enum health_concern concern;
	struct slice text;
	unsigned traits;
};

/* A list of findings that grows in an arena. Set only `arena` to begin one. */
struct health_report {
	struct arena *arena;
	struct health_finding *items;
	size_t count, capacity;
	bool is_partial; /* an outage of the store hides the findings that may follow from it */
};

/* `text` is not copied. NULL adds nothing. */
void health_report_add(struct health_report *report, enum health_concern concern, const char *text);
void health_report_add_as(struct health_report *report, enum health_concern concern,
	unsigned traits, const char *text);
void health_report_add_all(struct health_report *report, enum health_concern concern,
	const struct slice *texts, size_t count);
size_t health_report_outages(const struct health_report *report);

struct health_signal {
	enum health_concern concern;
	const char *problem; /* what is wrong and what to do, as one sentence */
	unsigned threshold;  /* consecutive failures that make it a finding */
	unsigned traits;
	uint64_t lasts_ns; /* after the last failure; 0: until a success */
	/* Private. */
	unsigned failures;
	uint64_t failed_ns;
	char detail[HEALTH_DETAIL_MAX];
	struct health_signal *next;
};

void health_register(struct health_signal *signal);
void health_unregister(struct health_signal *signal);

/* Records the result of one attempt. Success (NULL) clears the signal, and takes no lock if it was
 * clear. ERR_CANCELLED changes nothing. */
void health_record(struct health_signal *signal, struct op *op, const struct error *err);

/* Makes the signal a finding at once, whatever its threshold. `detail` is copied. */
void health_raise(struct health_signal *signal, const char *detail);
void health_clear(struct health_signal *signal);

/* "problem: detail" if the signal has reached its threshold, or NULL. */
const char *health_signal_finding(const struct health_signal *signal, struct arena *arena);

/* Adds one "problem: detail" finding for each signal that has reached its threshold. */
void health_report_add_signals(struct health_report *report);

/* Copies as much of `text` as fits, without splitting a UTF-8 sequence. */
void health_copy_detail(char to[static HEALTH_DETAIL_MAX], const char *text);

/* The last arguments are the problem, and then any other fields by name. */
#define HEALTH_SIGNAL(variable, about, failures_in_a_row, ...)                                 \
	static struct health_signal variable = {                                               \
		.concern = (about), .threshold = (failures_in_a_row), .problem = __VA_ARGS__}; \
	__attribute__((constructor)) static void register_##variable(void)                     \
	{                                                                                      \
		health_register(&(variable));                                                  \
	}                                                                                      \
	struct health_declared_##variable /* consumes the caller's semicolon */
