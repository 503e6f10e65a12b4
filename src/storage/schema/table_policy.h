#pragma once

/* Says who owns each table's rows, what a backup does with them, and which are encrypted. tables.c
 * declares this for every table. */

#include "storage/schema/table.h"

enum table_owner {
	OWNER_UNDECLARED,
	OWNER_SERVER,
	/* The rows belong to a domain. jobs/lifecycle/domain.c has a step for each such table, and
	 * its test enforces that. */
	OWNER_DOMAIN,
	/* The partition is an account's id, and the removal of its user clears it. */
	OWNER_USER,
	/* The rows belong to a user, but their partition is not the account's id. jobs/lifecycle
	 * has a step for each such table. */
	OWNER_USER_BY_STEP,
	/* Some rows are handled as for OWNER_USER_BY_STEP, and some as for OWNER_DOMAIN. */
	OWNER_USER_OR_DOMAIN,
	/* The rows are deleted with their message or folder. */
	OWNER_MAIL,
	/* The rows outlast their user, until they expire. */
	OWNER_EXPIRY,
	/* The rows outlast their owner, so that a late write or merge cannot bring the owner
	 * back. */
	OWNER_TOMBSTONE,
};

enum table_backup {
	BACKUP_UNDECLARED,
	BACKUP_COPIED,
	BACKUP_WITH_CONTENT, /* copied, with the content that its rows name */
	BACKUP_IN_IMAGE,     /* part of an account's image, or derived from it */
	BACKUP_LEFT_OUT,     /* caches, counters, and the state of nodes and their work */
};

struct table_policy {
	enum table_owner owner;
	enum table_backup backup;
};

/* Returns the table's policy, or zeroes if it declares none. table_policy_test.c fails for such a
 * table. */
struct table_policy table_policy_of(const struct table *table);

/* Is the row with this key encrypted if there is a content key? A static row never is, because the
 * engines compare its columns. */
bool table_encrypts(const struct table *table, struct slice key);

/* Does table_encrypts() hold for any row of the table? */
bool table_encrypts_any(const struct table *table);
