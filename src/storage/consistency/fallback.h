#pragma once

/* The state machine that chooses the consistency level for one kind of query. Queries use the
 * primary level until it fails in a way that calls for the fallback. They then use the fallback
 * until a probe succeeds at the primary, so no client waits for that test. It does no I/O or
 * locking, and takes times (monotonic nanoseconds) as parameters. */

#include "storage/engine/failure.h"

enum fallback_kind { FALLBACK_READ, FALLBACK_WRITE, FALLBACK_DELETE, FALLBACK_KIND_COUNT };

enum fallback_pin {
	FALLBACK_FREE,
	FALLBACK_PINNED_PRIMARY,
	FALLBACK_PINNED_FALLBACK,
};

/* The state of one kind of query. The owner may read the fields. */
struct fallback {
	enum level primary;
	enum level fallback; /* LEVEL_NONE: the primary is always used */
	enum fallback_pin pin;
	bool is_down;           /* the fallback level is in force */
	bool is_probing;        /* a probe is under way */
	uint64_t turn;          /* counts the changes of level */
	uint64_t since_ns;      /* when the current level took effect */
	uint64_t next_probe_ns; /* valid while is_down */
	uint64_t back_off_ns;   /* the pause between a failed probe and the next */
	uint64_t failures;      /* total of switches to the fallback and failed probes */
	/* Warnings are limited to one a minute. */
	bool has_warned;
	uint64_t warned_ns;
	uint64_t suppressed;
	bool was_logged; /* a warning was logged for the current fallback period */
};

/* One attempt of a query. The caller gets it from fallback_begin() and passes it to
 * fallback_failed(). */
struct fallback_attempt {
	enum level level;
	uint64_t turn;
};

struct fallback_warning {
	bool is_due;
	uint64_t suppressed; /* warnings suppressed since the last one */
};

void fallback_init(
	struct fallback *state, enum level primary, enum level fallback, uint64_t now_ns);

/* Returns the level in force. */
enum level fallback_level(const struct fallback *state);

struct fallback_attempt fallback_begin(const struct fallback *state);

/* Could the same query be tried once more, should this attempt fail? */
bool fallback_may_try_again(const struct fallback *state, struct fallback_attempt attempt);

/* Reports a failed attempt. Returns the level at which to retry the query, or LEVEL_NONE. If
 * several attempts that began in the same turn fail, only the first changes the level and sets
 * *ret_changed. */
enum level fallback_failed(struct fallback *state, struct fallback_attempt attempt,
	const struct failure *failure, uint64_t now_ns, bool *ret_changed,
	struct fallback_warning *ret_warning);

/* Returns when the next probe is due, or UINT64_MAX if the primary is in force, the level is
 * pinned, or a probe is running. */
uint64_t fallback_next_probe_ns(const struct fallback *state);

/* Returns true if a probe is due. The caller then sends it at the primary level and calls
 * fallback_end_probe(). */
bool fallback_begin_probe(struct fallback *state, uint64_t now_ns);

/* Reports a probe's result. After a failure, the next backoff starts now and a warning may be due.
 * After a success, *ret_changed says that the primary is in force again, and a message is due if
 * the fallback was warned of. */
void fallback_end_probe(struct fallback *state, bool has_worked, uint64_t now_ns, bool *ret_changed,
	struct fallback_warning *ret_warning);

/* Pins the level until fallback_release(). Returns false if there is no fallback level. */
bool fallback_hold(struct fallback *state, enum fallback_pin pin, uint64_t now_ns);

/* Unpins the level, which stays in force. If it is the fallback, a probe is due at once. */
void fallback_release(struct fallback *state, uint64_t now_ns);
