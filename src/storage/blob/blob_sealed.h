#pragma once

/* A layer over any content store that compresses and encrypts content. seal.h has the format. */

#include "storage/blob/blob.h"

enum blob_compression { BLOB_PLAIN, BLOB_ZSTD };

struct blob_sealed_config {
	int compression;      /* enum blob_compression, for new content */
	const char *key_file; /* NULL: content is not encrypted */
	bool accept_plain;    /* with keys, also serve unencrypted content */
};

extern struct blob_sealed_config blob_sealed_config;

/* Returns true if compression or encryption is configured. */
bool blob_sealed_is_wanted(const struct blob_sealed_config *config);

/* Checks the configuration. ERR_INVALID: the keys cannot be used. */
MUST_CHECK struct error *blob_sealed_check(struct op *op, const struct blob_sealed_config *config);

/* On success, the new store owns `below`. If `below` is NULL, the store serves only
 * blob_decrypt_value. ERR_INVALID: the keys cannot be used. */
MUST_CHECK struct error *blob_sealed_open(struct op *op, const struct blob_sealed_config *config,
	struct blob_store *below, struct blob_store **ret_store);

/* Encrypts a value that is stored in a row of the message `id` with the keys of the content.
 * Without keys the value stays as it is. */
MUST_CHECK struct error *blob_encrypt_value(struct blob_store *store, struct op *op,
	struct blob_id id, struct slice value, struct slice *ret_stored);
/* Reverses blob_encrypt_value(). Like a read of content, it fails for damage, a missing key, or a
 * plain value without content.accept_plain. */
MUST_CHECK struct error *blob_decrypt_value(struct blob_store *store, struct op *op,
	struct blob_id id, struct slice stored, struct slice *ret_value);

/* An HMAC of `text` under the key that encrypts new content, so it changes with that key or its
 * name. Without keys, anyone can compute it. */
MUST_CHECK struct error *blob_keyed_digest(struct blob_store *store, struct op *op,
	struct slice text, uint8_t ret_digest[static SHA256_SIZE]);

/* Returns the name and the fingerprint of one of the store's keys, or NULL after the last. */
const char *blob_sealed_describe_key(struct arena *arena, struct blob_store *store, size_t index);
