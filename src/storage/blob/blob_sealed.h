#pragma once

/* A layer over any content store that compresses and encrypts content. seal.h has the format. */

#include "base/keyring.h"
#include "storage/blob/blob.h"

enum blob_compression { BLOB_PLAIN, BLOB_ZSTD };

struct blob_sealed_config {
	int compression;      /* enum blob_compression, for new content */
	const char *key_file; /* NULL: content is not encrypted */
	bool accept_plain;    /* with keys, also serve unencrypted content */
	/* The store uses this keyring, which a reload can change. NULL: it reads key_file itself.
	 */
	const struct keyring *keyring;
};

extern struct blob_sealed_config blob_sealed_config;

/* Returns true if compression or encryption is configured. */
bool blob_sealed_is_wanted(const struct blob_sealed_config *config);

/* Checks the configuration. ERR_INVALID: the keys cannot be used. */
MUST_CHECK struct error *blob_sealed_check(struct op *op, const struct blob_sealed_config *config);

/* Reads content.key_file into content_keyring, unless that has been done. */
MUST_CHECK struct error *blob_sealed_load_keys(struct op *op);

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

/* Encrypts stored content or a stored value again with the first key of content.key_file.
 * *ret_renewed is SLICE_NONE if it has that key already. Content whose key is not in the file
 * cannot be opened, and gives SLICE_NONE too. */
MUST_CHECK struct error *blob_reencrypt_value(
	struct op *op, struct blob_id id, struct slice stored, struct slice *ret_renewed);

/* Decrypts a value with whichever key of content.key_file it needs. A plain value is accepted
 * too. */
MUST_CHECK struct error *blob_open_value(
	struct op *op, struct blob_id id, struct slice stored, struct slice *ret_value);

/* Does what blob_reencrypt_value() does to a blob of `stored`, which is a store below compression
 * and encryption. *ret_bytes is the number of bytes written. */
MUST_CHECK struct error *blob_reencrypt(
	struct blob_store *stored, struct op *op, struct blob_id id, uint64_t *ret_bytes);

/* Do two stored forms of a blob have the same content, once decrypted with the keys of
 * content.key_file? */
bool blob_forms_agree(struct op *op, struct blob_id id, struct slice first, struct slice second);
