#pragma once

/* The names under which other accounts' folders appear. No account may have a top-level folder with
 * such a name, because IMAP could not reach it. Any thread. */

#include "base/arena.h"

struct sharing_config {
	bool allows_anyone;         /* every user may grant rights to "anyone" */
	bool is_within_domain;      /* only users of the owner's domain get rights */
	const char *shared_account; /* this one may do so regardless; NULL: none */
	/* Where its mailboxes, and those of other users, appear in a user's hierarchy. NULL:
	 * nowhere. */
	const char *shared_root, *other_users_root;
};
extern struct sharing_config sharing_config;

/* Is the path's first level the root of a namespace? */
bool path_is_reserved(struct slice path);

/* The path itself, or for a reserved one "Other Users (private)/..." */
struct slice path_unreserved(struct arena *arena, struct slice path);
