#pragma once

/* Encrypts the pages of an index's database and WAL. The last bytes of a page hold its random nonce
 * and its tag. One thread at a time may use a cipher. */

#include <openssl/evp.h>

#include "base/keyring.h"

#define PAGE_NONCE_BYTES 12
#define PAGE_TAG_BYTES 16
#define PAGE_CIPHER_BYTES (PAGE_NONCE_BYTES + PAGE_TAG_BYTES)

/* Each file has its own key, derived from the last part of its path. Returns NULL on failure. */
EVP_CIPHER_CTX *page_cipher_new(const struct seal_key *key, const char *path);

/* Both work in place, and bind the page to its offset in the file. */
bool page_encrypt(EVP_CIPHER_CTX *cipher, uint8_t *page, uint64_t offset);
bool page_decrypt(EVP_CIPHER_CTX *cipher, uint8_t *page, uint64_t offset);
