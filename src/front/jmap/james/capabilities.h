#pragma once

/* The JMAP extensions of Apache James. */

#include "front/jmap/core/call.h"

extern const struct jmap_capability james_shares_capability, james_quota_capability,
	james_sort_order_capability, james_delegation_capability;
