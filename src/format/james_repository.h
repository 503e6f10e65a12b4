#pragma once

/* The one mapping from James's repositories to ours, for the converter and for WebAdmin. Pure. */

#include "base/arena.h"

/* Takes a URL or its path: "file://var/mail/dlp/example.org/" gives "dlp-example_org". The result
 * need not be a valid name. */
struct slice james_repository_name(struct arena *arena, struct slice url);
