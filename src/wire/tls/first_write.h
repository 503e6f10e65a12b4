#pragma once

/* Tells a child's own failure from its peer's. In TLS the client speaks first, so until the child
 * has tried to write, the peer can have done nothing wrong but to hang up. For a child with one
 * connection. */

#include <openssl/ssl.h>
#include <stdbool.h>

/* Call it before the handshake. */
void first_write_watch(SSL_CTX *context);

/* After a failure: did it come before the first write, with the peer still connected? */
bool first_write_is_missing(int socket);
