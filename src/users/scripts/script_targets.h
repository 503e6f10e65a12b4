#pragma once

/* Records since when a user's scripts name each address, so that a redirect or a notification does
 * not pass to the address's next owner. An address without a record counts as named when the
 * scripts were last stored. */

#include "users/scripts/script_set.h"

/* Returns the targets of `edited`. A target that `stored` also has keeps its time. */
struct script_targets script_targets_renew(
	struct op *op, const struct script_set *stored, const struct script_set *edited);

/* Returns since when the scripts have named the address. `version` is the version of the document
 * that `targets` come from. */
uint64_t script_targets_named_us(
	struct script_targets targets, struct blob_id version, struct slice address);
