#pragma once

/* The confined child in which libunbound runs. Its setup is a struct dns_setup.
 *
 * On its channel it gets lookups: an id (u64), a type (u16) and a name. It sends a struct dns_reply
 * for each, in any order. The type DNS_PING is answered at once.
 *
 * On its other socket it sends a struct dns_socket_request. The answer is a byte, which comes with
 * a connected socket or is an error number. */

#include "base/confined/child.h"

#define DNS_PING 0

struct dns_socket_request {
	uint8_t upstream; /* an index into the setup's */
	uint8_t is_tcp;
};

extern struct child_kind dns_child;
