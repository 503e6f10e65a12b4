#pragma once

/* Whose an address in stored mail is. mta/envelope/ownership.h decides it when the mail is loaded,
 * and it is never stored itself. For new mail it is zeroed. */

#include "base/uuid.h"

struct address_owner {
	struct uuid tenant; /* what a copy of the mail records; nil: the present owner */
	bool has_changed;   /* the address has passed to another tenant since the mail was stored */
};
