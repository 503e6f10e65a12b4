#pragma once

/* The feature level that this process may write. cluster/features.h negotiates it. Any thread. */

#include <stdbool.h>
#include <stdint.h>

/* docs/reference/feature-levels.md lists what each level adds. A feature's own header gives its
 * level a name that says what it guards. */
enum feature_level {
	FEATURE_LEVEL_BASE = 1, /* data directory 6, Cassandra schema 4; always enabled */
	FEATURE_LEVEL_2 = 2,
	FEATURE_LEVEL_3 = 3,
	FEATURE_LEVEL_4 = 4,
	FEATURE_LEVEL_5 = 5,
	FEATURE_LEVEL_6 = 6,
	FEATURE_LEVEL_7 = 7,
	FEATURE_LEVEL_8 = 8,
	FEATURE_LEVEL_9 = 9,
	FEATURE_LEVEL_OLDEST = FEATURE_LEVEL_8,
	FEATURE_LEVEL_LATEST = FEATURE_LEVEL_9,
};

void features_use(uint32_t level);
bool features_allow(enum feature_level level);
