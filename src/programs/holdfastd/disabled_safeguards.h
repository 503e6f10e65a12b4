#pragma once

/* Reports which safeguards of docs/guides/health.md this node's settings switch off. The status
 * "well" says nothing about those. */

#include "base/arena.h"

/* One line that names each with its setting; NULL if none is off. */
const char *disabled_safeguards_describe(struct arena *arena);
