#pragma once

/* LIST's wildcards: `*` stands for anything, `%` for anything without a delimiter. Pure. */

#include "base/slice.h"

/* A mailbox path after the prefix of its namespace. No longer name matches anything. */
#define IMAP_LIST_NAME_MAX 1500

/* Takes time proportional to the pattern's length times the name's, at worst. */
bool imap_list_match(struct slice pattern, struct slice name);
