#pragma once

/* Keeps a client's credentials current: from files that are rotated, or from STS. Any thread. */

#include <stdatomic.h>

#include "base/op.h"
#include "base/sync.h"

struct s3;
struct s3_config;

struct s3_credentials {
	struct slice access_key, secret_key;
	struct slice session_token; /* empty: none */
};

struct s3_credential_source {
	struct mutex lock; /* held while they are fetched */
	_Atomic uint64_t due_ns, valid_until_ns;
	char problem[256]; /* of the last fetch; under lock */
};

/* Checks the configuration and reads files, but sends nothing. Call s3_credentials_done in any
 * case. */
MUST_CHECK struct error *s3_credentials_init(struct op *op, struct s3 *s3);
void s3_credentials_done(struct s3 *s3);

/* Fetches new credentials if that is due. Returns NULL if there are valid credentials, and
 * otherwise the reason why there are none. */
const char *s3_credentials_refresh(struct op *op, struct s3 *s3);

/* One profile of a shared credentials file. The slices point into `text`. */
bool s3_parse_profile(struct slice text, struct slice profile, struct s3_credentials *ret_found);
