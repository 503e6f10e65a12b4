#pragma once

/* A folder for one run of a test program. Test code only; one thread. */

#include "base/arena.h"

/* The first call creates the folder. */
const char *scratch_folder(void);

/* Returns a new path in the folder, at which nothing exists yet. */
const char *scratch_path(struct arena *arena);

/* Removes the folder; call it at the end of main(). Returns 0, or 1 if anything is left. */
int scratch_remove(void);
