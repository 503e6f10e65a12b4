#pragma once

/* What lately became of operations, step by step: a ring in memory, for whoever asks what happened
 * to one mail. What it no longer holds this process does not know any more; nothing is decided by
 * it. Any thread. */

#include "base/op.h"

struct step_event {
	uint64_t at_us; /* set by steps_record */
	struct uuid op; /* the operation's id, which answers and the log give */
	struct uuid account;
	const char *step;    /* static text */
	const char *outcome; /* static text */
	unsigned attempt;    /* from 1; 0: there is but one */
	uint32_t uid;        /* 0: none */
	uint64_t modseq;     /* 0: none */
	uint64_t name_hash;  /* of the Message-ID; 0: not known */
	struct op_sent sent; /* what was tried */
	char detail[160];    /* set by steps_record_detail */
	const char *node;    /* which other one has told of it; NULL: it was this process */
};

/* How many are held. */
#define STEPS_HELD 8192

void steps_record(const struct step_event *note);

/* A step with a text that is not static. The text is cut at a character boundary. */
void steps_record_detail(const struct op *op, struct uuid account, const char *step,
	const char *outcome, struct slice detail);

/* Those noted since *inout_noted, which is 0 at first; of more than are held the latest. */
size_t steps_since(struct arena *arena, uint64_t *inout_noted, struct step_event **ret_notes);

/* Those of one operation, or of every operation whose mail has this Message-ID; the oldest first,
 * in the arena. */
size_t steps_find(struct arena *arena, const struct uuid *op, uint64_t name_hash,
	struct step_event **ret_notes);
