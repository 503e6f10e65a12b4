#pragma once

/* Computes Argon2 with libsodium, which has vector code, and with libargon2 for what libsodium
 * lacks: other variants and versions, several lanes, and other sizes of salt or hash. The functions
 * return libargon2's codes. */

#include <argon2.h>

#include "base/arena.h"
#include "base/slice.h"

/* Makes an Argon2id hash with a random salt, in the usual "$argon2id$" form. */
int argon_make(struct arena *arena, uint32_t rounds, uint32_t memory_kib, struct slice password,
	struct slice *ret_text);

/* Returns ARGON2_OK, ARGON2_VERIFY_MISMATCH or an error code. */
int argon_verify(struct arena *arena, struct slice text, struct slice password, argon2_type type);
