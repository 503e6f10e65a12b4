#pragma once

/* What our TLS clients have in common: versions, key exchange groups, and the check of the name. */

#include <openssl/ssl.h>

#include "base/macros.h"

/* Returns a context for TLS 1.2 or later with the groups below, or NULL if OpenSSL fails. The
 * caller adds the CA certificates, and either turns on verification or checks its result. */
SSL_CTX *tls_client_context_new(void);

/* Requires the certificate to be for `host`, a name or an IP address. A name is also sent in SNI.
 */
MUST_CHECK bool tls_client_expect_host(SSL *ssl, const char *host);

/* Keeps the ClientHello within one packet, because some firewalls swallow a longer one. The
 * post-quantum group is offered without its key share, so a server that prefers it asks for that.
 */
void tls_client_offer_groups(SSL_CTX *context);
