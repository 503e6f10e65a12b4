#pragma once

/* What a load balancer says of a client before the client's own bytes: a header of the PROXY
 * protocol, version 1 (a line) or 2 (binary). */

#include "base/slice.h"
#include "net/peer.h"

/* A header that is longer, with what it has beside the addresses, is none. */
#define PROXY_HEADER_MAX 4096

/* How long the header at the beginning is; 0: there is none, or not all of it. *inout_peer becomes
 * the client, and stays who has connected where the balancer speaks for itself. */
size_t proxy_header(struct slice bytes, struct peer_address *inout_peer);

/* Can more bytes make these a header? */
bool proxy_header_is_partial(struct slice bytes);
