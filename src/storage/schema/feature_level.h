#pragma once

/* The feature level that this process may write. cluster/features.h negotiates it. Any thread. */

#include <stdbool.h>
#include <stdint.h>

/* A cluster upgrades from the last release only, so code may ask only for the levels after that
 * release's. The stored numbers 1 to 7 belong to earlier releases, whose data is still read. */
enum feature_level {
	FEATURE_LEVEL_OLDEST = 8, /* every process writes at least this level's formats */
	FEATURE_LEVEL_9 = 9,
	FEATURE_LEVEL_LATEST = FEATURE_LEVEL_9,
};

void features_use(uint32_t level);
uint32_t features_in_use(void);

/* May the process write the data that this level adds? Code that reads data or checks access must
 * not depend on the answer. */
bool features_allow(enum feature_level level);
