#pragma once

/* The tokens and app passwords with which a user logs in. Partition: the account; row key: the
 * token's id. */

#include "storage/schema/keys.h"

enum token_kind { TOKEN_BEARER, TOKEN_APP_PASSWORD };

struct user_token {
	struct slice hash; /* SHA-256 of the token's text */
	struct slice name;
	uint64_t created_us;
	uint64_t expires_us; /* 0: never */
	uint8_t kind;        /* enum token_kind */
	/* From feature level 4 on: a bit for each enum login_protocol that accepts it; 0: all do.
	 */
	uint8_t protocols;
};

extern const struct table user_token_table;
extern const struct row_type user_token_row;
