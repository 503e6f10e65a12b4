#pragma once

/* Access to one generation of an account, live or not, for moves, takeovers and merges. A pin is a
 * private account id: every function that takes an account takes it. Its changes have no ledger
 * entry, and nobody applies them until commit_apply_now is called with the pin. */

#include "storage/commit/commit.h"

/* Follows the generation's planned moves. */
struct account_id commit_pin(struct commit *commit, struct account_id account, uint32_t generation);

/* A read-only account that consists of these rows. */
MUST_CHECK struct error *commit_pin_rows(struct op *op, struct commit *commit,
	struct account_id account, struct epoch epoch, const struct engine_rows *rows,
	struct account_id *ret_pin);

void commit_unpin(struct commit *commit, struct account_id pin);

/* The rows of a generation as this data centre's copy and the unbroken log above it give them.
 * *ret_rows is empty if there is neither. *ret_has_copy false: they are from the log alone. */
MUST_CHECK struct error *commit_read_copy(struct op *op, struct commit *commit,
	struct account_id account, uint32_t generation, struct engine_rows *ret_rows,
	bool *ret_has_copy);

/* The rows of account_log above `after` that this data centre has, from `segment` on: ascending,
 * each once, perhaps with holes. Segments up to `last_segment` are read even if one is empty. */
MUST_CHECK struct error *commit_read_local_log(struct op *op, struct commit *commit,
	struct account_id generation, uint32_t segment, uint32_t last_segment, uint64_t after,
	struct log_walk *ret_walk);

/* Called when an account is needed whose home is lost. It may use only pins of the account, and
 * should stop with ERR_TIMEOUT soon after `until_ns`. Set before the first operation. */
void commit_on_lost_home(struct commit *commit,
	struct error *(*take_over)(
		struct op *op, void *context, struct account_id account, uint64_t until_ns),
	void *context);

/* After a change through a pin: reloads the account, and schedules its pending work. */
MUST_CHECK struct error *commit_adopt(
	struct op *op, struct commit *commit, struct account_id account);
