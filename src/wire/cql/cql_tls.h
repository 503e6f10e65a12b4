#pragma once

/* Client-side TLS. The files are read again for each connection, so that renewed certificates take
 * effect. Once it is open, only the cluster's reactor thread uses it. */

#include <openssl/ssl.h>

#include "base/op.h"
#include "wire/cql/cql.h"

struct cql_tls;

/* Loads the TLS files. `options` must outlive the result. Returns ERR_INVALID if a file is
 * unusable. */
MUST_CHECK struct error *cql_tls_open(
	struct op *op, const struct cql_options *options, struct cql_tls **ret_tls);
void cql_tls_free(struct cql_tls *tls);

/* Creates the TLS client state for a connected socket, or returns NULL. The certificate must match
 * `server_name`, a host name or address. If that is NULL, only the chain is verified. */
SSL *cql_tls_connect(struct cql_tls *tls, int fd, const char *server_name);

/* Writes the reason for this thread's last TLS failure to `ret_text`, and returns it. */
const char *cql_tls_reason(SSL *ssl, char *ret_text, size_t size);
