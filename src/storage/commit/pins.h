#pragma once

/* Gives access to one generation of an account, live or not, for moves, takeovers and merges. A pin
 * is a private account id that stands for the generation, and every function that takes an account
 * id accepts it. Changes made through a pin get no ledger entry, and their projections are not
 * written until commit_apply_now is called with the pin. */

#include "storage/commit/commit.h"

/* Returns a pin for the generation. The pin follows the generation through planned moves. */
struct account_id commit_pin(struct commit *commit, struct account_id account, uint32_t generation);

/* A read-only account that consists of these rows. */
MUST_CHECK struct error *commit_pin_rows(struct op *op, struct commit *commit,
	struct account_id account, struct epoch epoch, const struct engine_rows *rows,
	struct account_id *ret_pin);

void commit_unpin(struct commit *commit, struct account_id pin);

/* Rebuilds the rows of a generation from this data centre's account_copy and the log rows that
 * follow it without a gap. *ret_rows is empty if neither exists. *ret_has_copy is false if the rows
 * come from the log alone. */
MUST_CHECK struct error *commit_read_copy(struct op *op, struct commit *commit,
	struct account_id account, uint32_t generation, struct engine_rows *ret_rows,
	bool *ret_has_copy);

/* Reads the rows of account_log above `after` that this data centre has, from `segment` on:
 * ascending, each once, perhaps with gaps. Segments up to `last_segment` are read even if one is
 * empty. */
MUST_CHECK struct error *commit_read_local_log(struct op *op, struct commit *commit,
	struct account_id generation, uint32_t segment, uint32_t last_segment, uint64_t after,
	struct log_walk *ret_walk);

/* Sets the function that is called when an operation needs an account whose home is lost.
 * `take_over` may access the account only through pins, and should stop with ERR_TIMEOUT soon after
 * `until_ns`. Set it before the first operation. */
void commit_on_lost_home(struct commit *commit,
	struct error *(*take_over)(
		struct op *op, void *context, struct account_id account, uint64_t until_ns),
	void *context);

/* After a change through a pin: reloads the account, and schedules its pending work. */
MUST_CHECK struct error *commit_adopt(
	struct op *op, struct commit *commit, struct account_id account);
