#pragma once

/* The key exchange groups that our TLS clients offer. */

#include <openssl/ssl.h>

/* Keeps the ClientHello within one packet, because some firewalls swallow a longer one. The
 * post-quantum group is offered without its key share, so a server that prefers it asks for that.
 */
void tls_groups_offer(SSL_CTX *context);
