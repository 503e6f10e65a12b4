#pragma once

/* Distinguishes a child's own failure from its peer's. In TLS the client writes first, so a failure
 * before the child's first write is the child's own, unless the peer has closed the connection. The
 * state is global, so the child may have only one connection. */

#include <openssl/ssl.h>
#include <stdbool.h>

/* Starts to record the writes of the context's connection. Call it before the handshake. */
void first_write_watch(SSL_CTX *context);

/* After a failure: did it come before the first write, with the peer still connected? */
bool first_write_is_missing(int socket);
