#pragma once

/* The owner of an address in stored mail. mta/envelope/ownership.h determines it when the mail is
 * loaded, and this struct is never stored. For new mail it is zeroed. */

#include "base/uuid.h"

struct address_owner {
	struct uuid tenant; /* the tenant to record in a copy of the mail; nil: the present owner */
	bool has_changed;   /* the address has passed to another tenant since the mail was stored */
};
