#pragma once

/* The names under which other accounts' folders appear. No account may have a top-level folder with
 * such a name, because IMAP could not reach it. Any thread. */

#include "base/arena.h"

struct sharing_config {
	bool allows_anyone;    /* every user may grant rights to "anyone" */
	bool is_within_domain; /* only users of the owner's domain get rights */
	/* The account whose mailboxes form the shared namespace, or NULL. The two settings above do
	 * not restrict it. */
	const char *shared_account;
	/* Where the shared account's mailboxes, and those of other users, appear in a user's
	 * hierarchy. With NULL they do not appear. */
	const char *shared_root, *other_users_root;
};
extern struct sharing_config sharing_config;

/* Is the path's first level the root of a namespace? */
bool path_is_reserved(struct slice path);

/* Returns the path unchanged unless it is reserved. A reserved path gets " (private)" after its
 * first level, as in "Other Users (private)/...". */
struct slice path_unreserved(struct arena *arena, struct slice path);

/* ---- How IMAP and Sieve spell folder names. Stored paths always have '/'. ---- */

enum name_separator { SEPARATOR_SLASH, SEPARATOR_DOT };

struct naming_config {
	int separator;         /* enum name_separator */
	bool has_inbox_prefix; /* the user's own folders appear below INBOX */
};
extern struct naming_config naming_config;

static inline char name_separator(void)
{
	return naming_config.separator == SEPARATOR_DOT ? '.' : '/';
}

/* These functions convert between a stored path and the name that clients see. Converting a path to
 * its name and back never changes it. A name that lacks the prefix is accepted too. */
struct slice path_to_name(struct arena *arena, struct slice path);
struct slice name_to_path(struct arena *arena, struct slice name);

/* Partial conversions for LIST, whose patterns also match the prefix. The first only adds the INBOX
 * prefix, and the second only converts the separators. */
struct slice path_with_prefix(struct arena *arena, struct slice path);
struct slice name_with_slashes(struct arena *arena, struct slice name);
