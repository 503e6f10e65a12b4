#pragma once

/* Reports which of the safeguards behind the promises of docs/guides/health.md this node's settings
 * switch off. The status "well" says nothing about those. */

#include "base/arena.h"

/* Returns one line that names each disabled safeguard with its setting, or NULL if there is
 * none. */
const char *disabled_safeguards_describe(struct arena *arena);
