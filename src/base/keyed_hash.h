#pragma once

/* A hash that is part of a row's key cannot be encrypted, so a reader of the store could use it to
 * confirm a guess at the hashed mail. An encrypted store therefore hashes it again, with a secret
 * that stays the same when the encryption keys change. While no secret is set, these functions
 * leave a hash unchanged. Thread-safe. */

#include "base/digest.h"

#define HASH_SECRET_BYTES 32

/* Only the first call has an effect. */
void keyed_hash_use_secret(const uint8_t secret[static HASH_SECRET_BYTES]);
bool keyed_hash_has_secret(void);

void keyed_hash_digest(uint8_t inout_digest[static SHA256_SIZE]);
uint64_t keyed_hash_u64(uint64_t hash);
