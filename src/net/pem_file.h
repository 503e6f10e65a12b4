#pragma once

/* Loads certificates and keys from PEM files in any encoding that base/text_file.h reads. Every
 * error is ERR_INVALID and names the file. */

#include <openssl/types.h>

#include "base/op.h"

/* The caller frees the key. */
MUST_CHECK struct error *pem_read_key(struct op *op, const char *path, EVP_PKEY **ret_key);

/* Gives the context a certificate, its chain and the matching key. */
MUST_CHECK struct error *pem_use_identity(
	struct op *op, SSL_CTX *context, const char *certificate_path, const char *key_path);

/* Checks that the file has a certificate, and that the key matches it unless `key_path` is NULL. */
MUST_CHECK struct error *pem_check(struct op *op, const char *path, const char *key_path);

/* Checks that the file has a private key. */
MUST_CHECK struct error *pem_check_key(struct op *op, const char *path);

/* The first certificate of the file, which the caller frees. */
MUST_CHECK struct error *pem_read_certificate(
	struct op *op, const char *path, X509 **ret_certificate);
