#pragma once

/* Finds the aliases that lead to an address without reading all of them. Any thread. */

#include "storage/schema/directory.h"
#include "users/directory/account.h"

/* Indexes the targets of an alias record that is about to be written. `former` is the encoded
 * record that is replaced, whose targets are indexed already, or SLICE_NONE. */
MUST_CHECK struct error *target_index_add(struct op *op, struct accounts *accounts,
	struct slice name, const struct alias *alias, struct slice former);

/* The index is complete once target_index_fill() has finished, which needs feature level 9. */
MUST_CHECK struct error *target_index_is_complete(
	struct op *op, struct accounts *accounts, bool *ret_is);

/* Lists the aliases and forwards, in the address's tenant, that may have a target with the
 * address's local part in any domain. The results have their stored names and targets, which the
 * caller must compare with the address. */
MUST_CHECK struct error *target_index_find(struct op *op, struct accounts *accounts,
	struct slice address, struct alias_info **ret_aliases, size_t *ret_count);

/* Indexes the next page of the existing aliases, after the alias in `cursor`, and advances the
 * cursor. */
MUST_CHECK struct error *target_index_fill(
	struct op *op, struct accounts *accounts, struct buf *cursor, bool *ret_is_complete);
