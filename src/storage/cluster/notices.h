#pragma once

/* Lets the nodes agree on which of them notifies the operator of a health finding that several of
 * them have. The last claim that is written wins, so a race costs at worst a second mail.
 * Thread-safe. */

#include "storage/engine/engine.h"

enum notice_claim {
	CLAIM_OURS,
	CLAIM_PENDING, /* ask again later, when a claim that raced with ours has been written */
	CLAIM_THEIRS,
};

/* Makes or renews the node's claim, unless another node has done so within `lasts_us`. Without
 * other nodes, every claim is ours. */
MUST_CHECK struct error *notice_claim(struct op *op, struct engine *engine, struct uuid node,
	struct slice finding, uint64_t lasts_us, enum notice_claim *ret_claim);
