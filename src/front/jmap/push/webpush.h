#pragma once

/* The cryptography of Web Push: message encryption (RFC 8291) and VAPID (RFC 8292). Results are in
 * the operation's arena. */

#include <openssl/evp.h>

#include "base/op.h"

#define WEBPUSH_POINT_BYTES 65
#define WEBPUSH_AUTH_BYTES 16
#define WEBPUSH_SALT_BYTES 16

/* The keys of a subscriber. */
struct webpush_keys {
	struct slice point; /* an uncompressed point on P-256 */
	struct slice auth;
};

bool webpush_keys_are_valid(struct webpush_keys keys);

/* The uncompressed public point of a P-256 key. */
MUST_CHECK struct error *webpush_point(struct op *op, EVP_PKEY *key, struct slice *ret_point);

/* A body in the aes128gcm coding, with one record. */
MUST_CHECK struct error *webpush_encrypt(
	struct op *op, struct webpush_keys to, struct slice plain, struct slice *ret_body);

/* Like webpush_encrypt(), with a given key and salt, which must never be used twice. */
MUST_CHECK struct error *webpush_encrypt_with(struct op *op, struct webpush_keys to, EVP_PKEY *key,
	struct slice salt, struct slice plain, struct slice *ret_body);

/* The value of an Authorization header for the push service of this origin. */
MUST_CHECK struct error *webpush_authorization(struct op *op, EVP_PKEY *key, struct slice origin,
	const char *contact, const char **ret_value);
