#pragma once

/* Finds the aliases that lead to an address without reading all of them. Any thread. */

#include "storage/schema/directory.h"
#include "users/directory/account.h"

/* Adds the targets of an alias record that is about to be written. `former` is the encoded record
 * that it replaces, whose targets need no rows; or SLICE_NONE. */
MUST_CHECK struct error *target_index_add(struct op *op, struct accounts *accounts,
	struct slice name, const struct alias *alias, struct slice former);

/* The index is complete once target_index_fill() has finished, which needs feature level 9. */
MUST_CHECK struct error *target_index_is_complete(
	struct op *op, struct accounts *accounts, bool *ret_is);

/* Lists the aliases and forwards of the address's tenant that may have a target with its local
 * part, in any domain. They have their stored names and targets, which the caller must compare. */
MUST_CHECK struct error *target_index_find(struct op *op, struct accounts *accounts,
	struct slice address, struct alias_info **ret_aliases, size_t *ret_count);

/* Indexes the next page of the existing aliases, after the one in `cursor`, and advances that. */
MUST_CHECK struct error *target_index_fill(
	struct op *op, struct accounts *accounts, struct buf *cursor, bool *ret_is_complete);
