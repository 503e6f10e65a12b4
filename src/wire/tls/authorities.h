#pragma once

/* The certificate authorities that a confined child trusts. It cannot read files, and parsing the
 * system's certificates takes longer than many handshakes, so the spawner keeps them. */

#include <openssl/ssl.h>

#include "base/op.h"

/* ERR_INVALID unless this is a readable file of PEM certificates. */
MUST_CHECK struct error *authorities_check_file(struct op *op, const char *file);

/* Encodes the setup of a child whose kind uses authorities_warm_up() and authorities_prepare(). A
 * NULL `ca_file` selects the system's CA certificates. */
struct slice authorities_encode(const char *ca_file);

/* Loads the CA certificates in the spawner, unless they are loaded and their files have not
 * changed. */
void authorities_warm_up(struct slice setup);
MUST_CHECK struct error *authorities_prepare(struct op *op, struct slice setup);

/* In the child: a client's context for TLS 1.2 or later, with DANE enabled. */
SSL_CTX *authorities_context(void);
