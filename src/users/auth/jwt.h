#pragma once

/* Signed JSON Web Tokens (RFC 7519) and the sets of public keys that verify them (RFC 7517). Keys
 * and URLs in a token's header are never used. No I/O. */

#include <jansson.h>

#include "base/arena.h"
#include "base/json_text.h"

struct jwt_algorithm;
struct jwt_keys;

struct jwt {
	struct slice text;
	const struct jwt_algorithm *algorithm;
	json_t *header, *claims; /* not trustworthy before jwt_verify */
};

/* Only public-key algorithms are supported. */
bool jwt_algorithm_is_supported(struct slice name);

/* Parses a token, and returns a description of its problem, or NULL. `algorithms` lists the
 * accepted algorithms. The result borrows the text, and needs jwt_done() in either case. */
const char *jwt_parse(
	struct arena *arena, struct slice text, const char *algorithms, struct jwt *ret_jwt);
void jwt_done(struct jwt *jwt);

/* Skips keys of other types or uses, and RSA keys below 2048 bits. NULL: no key is left. */
struct jwt_keys *jwt_keys_new(const json_t *key_set);
void jwt_keys_free(struct jwt_keys *keys);

bool jwt_verify(const struct jwt *jwt, const struct jwt_keys *keys);
