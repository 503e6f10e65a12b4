#pragma once

/* The server's certificates, as OpenSSL contexts. A reload replaces the current set, and each
 * connection keeps the set that it began with. Thread-safe. */

#include <openssl/ssl.h>

#include "base/op.h"

struct tls;

/* Loads the configured certificates. With tls.self_sign, it first creates a missing one. *ret_tls
 * is NULL if none is configured. */
MUST_CHECK struct error *tls_open(struct op *op, struct tls **ret_tls);
struct tls *tls_ref(struct tls *tls);
void tls_unref(struct tls *tls);

/* These return a digest that changes whenever a certificate, key, CA or CRL file does. The first
 * describes the files now, and the second as they were just before `tls` read them. */
uint64_t tls_digest_files(struct arena *arena);
uint64_t tls_files_digest(const struct tls *tls);

/* Returns the earliest expiry of the certificates, in microseconds since 1970, or 0 for NULL. */
uint64_t tls_end_us(const struct tls *tls);
/* The same among those with less than 14 days and less than a sixth of their lifetime left. */
uint64_t tls_near_end_us(const struct tls *tls);

/* Returns a server-side SSL object that chooses its certificate by SNI, or NULL if memory is short.
 * The caller must keep its reference to `tls` until it has freed the SSL. */
SSL *tls_accept(struct tls *tls, uint16_t local_port);

/* Some scanners and printers know only RSA. An ECDSA key is much faster to make. */
enum tls_key_type { TLS_KEY_ECDSA, TLS_KEY_RSA };

/* Writes a self-signed certificate for `name` and localhost, and a key of this type if there is
 * none yet. */
MUST_CHECK struct error *tls_self_sign(struct op *op, const char *certificate_path,
	const char *key_path, enum tls_key_type type, const char *name);
