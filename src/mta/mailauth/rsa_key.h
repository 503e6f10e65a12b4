#pragma once

/* Reads an RSA public key from a stranger's DNS record, without OpenSSL's ASN.1 decoder. */

#include <openssl/evp.h>

#include "base/slice.h"

/* Takes a SubjectPublicKeyInfo, as nearly all records hold, or the bare RSAPublicKey that RFC 6376
 * 3.6.1 names. Returns NULL if `der` is neither. */
EVP_PKEY *rsa_key_parse(struct slice der);
