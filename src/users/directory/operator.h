#pragma once

/* Finds the recipients of mail for the server's operator. Any thread. */

#include "users/directory/account.h"

/* ERR_NOT_FOUND: the operator's address leads to no recipient. */
MUST_CHECK struct error *operator_resolve(struct op *op, struct accounts *accounts,
	struct slice *ret_address, struct delivery_target **ret_targets, size_t *ret_count);
