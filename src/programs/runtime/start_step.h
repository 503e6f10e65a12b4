#pragma once

/* A node must not serve before it has read every stored policy that decides about mail or access.
 * Each part of a start that reads such a policy runs as a step. Work that only writes, or that
 * needs a bucket or a backup, may fail within a step and catch up later. */

#include "base/op.h"

typedef struct error *(*start_step)(struct op *op, void *context);

/* Runs the step until it has got all the rows that it reads. It is repeated if it returns an
 * outage, and also if it has ignored a failed read (storage/engine/failed_reads.h), so it must be
 * safe to repeat. Once `is_told_to_stop` returns true, the failure is returned instead. `action`
 * says what the step does. */
MUST_CHECK struct error *start_step_run(struct op *op, const char *action, start_step step,
	void *context, bool (*is_told_to_stop)(void));

/* Turns ERR_CORRUPT into a refusal that names the row and the command that repairs it, and returns
 * anything else as it is. Use it only for rows that `holdfastctl store repair` knows. */
MUST_CHECK struct error *start_step_name_damage(struct op *op, const char *row, struct error *err);
