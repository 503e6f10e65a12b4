#pragma once

/* LIST's wildcards: `*` stands for anything, `%` for anything without a delimiter. Pure. */

#include "base/slice.h"

/* The maximum length of a mailbox path with its namespace prefix. A longer name matches no
 * pattern. */
#define IMAP_LIST_NAME_MAX 1500

/* Takes time proportional to the pattern's length times the name's, at worst. */
bool imap_list_match(struct slice pattern, struct slice name);
