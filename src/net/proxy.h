#pragma once

/* Parses the PROXY protocol header, with which a load balancer names the client before the client's
 * own bytes: version 1 (text) or 2 (binary). */

#include "base/slice.h"
#include "net/peer.h"

/* A longer header, extensions included, is rejected. */
#define PROXY_HEADER_MAX 4096

/* Returns the length of the header at the start of `bytes`, or 0 if it is invalid or incomplete.
 * Sets *inout_peer to the client, unless the balancer has connected on its own behalf. */
size_t proxy_header(struct slice bytes, struct peer_address *inout_peer);

/* Can more bytes make these a header? */
bool proxy_header_is_partial(struct slice bytes);
