#pragma once

/* The one mapping between James's names of repositories and mailboxes and ours. Pure. */

#include "base/arena.h"

/* Takes a URL or its path: "file://var/mail/dlp/example.org/" gives "dlp-example_org". The result
 * need not be a valid name. */
struct slice james_repository_name(struct arena *arena, struct slice url);

/* Swaps "." and "/", so it converts in both directions. */
struct slice james_swap_separators(struct arena *arena, struct slice mailbox);
