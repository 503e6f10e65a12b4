#pragma once

/* Tells which promises of docs/guides/health.md this node's settings switch off. The status
 * "well" says nothing about those. */

#include "base/arena.h"

/* One line that names each with its setting; NULL if none is off. */
const char *promises_switched_off(struct arena *arena);
