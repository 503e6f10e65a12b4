#pragma once

/* A trace of recent operations, kept as a ring of events in memory, for an operator who asks what
 * happened to a message. Old events are overwritten, so nothing may depend on them. Thread-safe. */

#include "base/op.h"

struct step_event {
	uint64_t at_us; /* set by steps_record */
	struct uuid op; /* the operation's id, as in responses and the log */
	struct uuid account;
	const char *step;    /* static text */
	const char *outcome; /* static text */
	unsigned attempt;    /* counted from 1; 0 if the step has no retries */
	uint32_t uid;        /* 0: none */
	uint64_t modseq;     /* 0: none */
	uint64_t name_hash;  /* the hash of the Message-ID; 0: not known */
	struct op_sent sent; /* the consistency levels used */
	char detail[160];    /* set by steps_record_detail */
	const char *node;    /* the node that reported it; NULL for this process */
};

/* The capacity of the ring. */
#define STEPS_HELD 8192

void steps_record(const struct step_event *note);

/* Records an event with a `detail` text, which is copied. A long text is cut at a character
 * boundary. */
void steps_record_detail(const struct op *op, struct uuid account, const char *step,
	const char *outcome, struct slice detail);

/* Copies the events recorded since the cursor, which starts at 0, and advances it. Events that were
 * overwritten meanwhile are missing. */
size_t steps_since(struct arena *arena, uint64_t *inout_noted, struct step_event **ret_notes);

/* Copies the events of one operation into the arena, oldest first. If `op` is NULL, it takes those
 * of up to 32 operations that handled a message with this Message-ID hash. */
size_t steps_find(struct arena *arena, const struct uuid *op, uint64_t name_hash,
	struct step_event **ret_notes);
