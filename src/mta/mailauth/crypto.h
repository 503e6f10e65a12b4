#pragma once

/* The keys and signatures of DKIM, on OpenSSL: rsa-sha256 (RFC 8301) and ed25519-sha256
 * (RFC 8463). Any thread. The caller releases a key with EVP_PKEY_free(). */

#include <openssl/evp.h>

#include "base/digest.h"
#include "storage/schema/dkim.h"

#define DKIM_RSA_BITS_MIN 1024
#define DKIM_RSA_BITS_DEFAULT 2048
/* Verifiers need not accept keys above this size (RFC 8301 3.2). */
#define DKIM_RSA_BITS_MAX 4096

/* The value of k=: "rsa" or "ed25519". */
const char *dkim_algorithm_name(enum dkim_algorithm algorithm);

/* `bits` applies to RSA. */
MUST_CHECK struct error *dkim_key_generate(
	struct op *op, enum dkim_algorithm algorithm, unsigned bits, EVP_PKEY **ret_key);

/* Returns ERR_INVALID unless `pem` is an unencrypted private key that DKIM can use. */
MUST_CHECK struct error *dkim_key_from_pem(struct op *op, struct slice pem, EVP_PKEY **ret_key);

/* ERR_INVALID if the key's public and private parts do not match. */
MUST_CHECK struct error *dkim_key_self_test(struct op *op, EVP_PKEY *key);

/* Fills in the algorithm, the size and both parts of the key. */
MUST_CHECK struct error *dkim_key_export(struct op *op, EVP_PKEY *key, struct dkim_key *row);

/* Parses the bytes of a p= tag. Returns NULL if they are not a key of this algorithm. */
EVP_PKEY *dkim_public_key_parse(enum dkim_algorithm algorithm, struct slice bytes);

MUST_CHECK struct error *dkim_digest_sign(struct op *op, EVP_PKEY *key,
	const uint8_t digest[static SHA256_SIZE], struct slice *ret_signature);
bool dkim_digest_verify(
	EVP_PKEY *key, const uint8_t digest[static SHA256_SIZE], struct slice signature);
