#pragma once

/* The data centre that survives a failover may have no majority, and then cannot change a user's
 * record. It stores a new password or a disabling as an override beside the record instead. Every
 * reader applies the overrides to the record, so they win over whatever the other data centres
 * changed meanwhile. The next change of the record merges the overrides into the record. */

#include "users/directory/account_private.h"

/* Applies the overrides to the record of `name`, which has just been read. */
MUST_CHECK struct error *overrides_apply(
	struct op *op, struct accounts *accounts, struct slice name, struct user *inout_user);

bool overrides_are_allowed(const struct accounts *accounts);

/* Stores an override. `changed` is the user's record as it was read, with the change applied. */
MUST_CHECK struct error *override_write(struct op *op, struct accounts *accounts, struct slice name,
	enum override_kind kind, const struct user *changed);

/* Deletes the overrides of a user who has been removed. */
MUST_CHECK struct error *overrides_delete(
	struct op *op, struct accounts *accounts, struct slice name, const struct user *user);
