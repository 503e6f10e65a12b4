#pragma once

/* Splits a libpq connection string into the parameters for each of its hosts. */

#include "base/op.h"

#define PG_HOSTS_MAX 16
/* The value at this index is that of hostaddr. It is empty, and the string's own overrides it. */
#define PG_ADDRESS_INDEX 0

struct pg_host {
	const char *name;   /* for messages */
	const char *lookup; /* the value of host; empty if there is none, or hostaddr replaces it */
	/* For PQconnectStartParams(); both end with NULL. */
	const char **keywords, **values;
	const char *password_file; /* not NULL: it has the value of the last keyword */
};

struct pg_hosts {
	struct pg_host items[PG_HOSTS_MAX];
	size_t count;
	bool has_password; /* in the string itself */
};

/* `text` is a URI or keyword=value pairs. `password_file` may be NULL. The result is in the
 * operation's arena. The message of ERR_INVALID does not quote the text, which may hold a password.
 */
MUST_CHECK struct error *pg_hosts_parse(
	struct op *op, const char *text, const char *password_file, struct pg_hosts *ret_hosts);

/* The file that sslrootcert names in a connection string, or "". */
const char *pg_ca_file(struct arena *arena, const char *text);
