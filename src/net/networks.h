#pragma once

/* Lists of IP networks, as settings write them: "192.0.2.0/24, 2001:db8::/32, 198.51.100.7". Pure.
 */

#include "base/op.h"

/* ERR_INVALID names the first item that is not a network. */
MUST_CHECK struct error *networks_check(struct op *op, struct slice list);

/* As networks_check, for a list of trusted networks. It also refuses a network that covers much of
 * the Internet, such as a /3 mistyped for a /32. */
MUST_CHECK struct error *networks_check_trusted(struct op *op, struct slice list);

/* The first item of `list` that shares an address with `others`; empty if there is none. */
struct slice networks_find_overlap(struct slice list, struct slice others);

/* Items that are not networks contain nothing. */
bool networks_contain(struct slice list, const char *address);
