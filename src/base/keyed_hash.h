#pragma once

/* A hash that names a row cannot be encrypted, and would confirm a guess at the mail that it comes
 * from. So an encrypted store hashes it again, with a secret that outlives its keys. Without that
 * secret, these functions change nothing. Thread-safe. */

#include "base/digest.h"

#define HASH_SECRET_BYTES 32

/* Only the first call has an effect. */
void keyed_hash_use_secret(const uint8_t secret[static HASH_SECRET_BYTES]);
bool keyed_hash_has_secret(void);

void keyed_hash_digest(uint8_t inout_digest[static SHA256_SIZE]);
uint64_t keyed_hash_u64(uint64_t hash);
