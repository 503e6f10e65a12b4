#include "base/keyed_hash.h"

#include <sodium.h>
#include <stdatomic.h>

static uint8_t the_secret[HASH_SECRET_BYTES];
static atomic_bool is_claimed, is_set;

void keyed_hash_use_secret(const uint8_t secret[static HASH_SECRET_BYTES])
{
	if (atomic_exchange(&is_claimed, true))
		return;
	memcpy(the_secret, secret, sizeof(the_secret));
	is_set = true;
}

bool keyed_hash_has_secret(void)
{
	return is_set;
}

void keyed_hash_digest(uint8_t inout_digest[static SHA256_SIZE])
{
	if (is_set)
		crypto_generichash(inout_digest, SHA256_SIZE, inout_digest, SHA256_SIZE, the_secret,
			sizeof(the_secret));
}

uint64_t keyed_hash_u64(uint64_t hash)
{
	uint8_t digest[SHA256_SIZE] = {0};
	for (size_t i = 0; i < sizeof(hash); i++)
		digest[i] = (uint8_t)(hash >> 8 * i);
	keyed_hash_digest(digest);
	hash = 0;
	for (size_t i = 0; i < sizeof(hash); i++)
		hash |= (uint64_t)digest[i] << 8 * i;
	return hash;
}
