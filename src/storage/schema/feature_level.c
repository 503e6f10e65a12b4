/* Holds the feature level of this process. */

#include "storage/schema/feature_level.h"

#include <stdatomic.h>

static _Atomic uint32_t level_in_use = FEATURE_LEVEL_OLDEST;

void features_use(uint32_t level)
{
	level_in_use = level;
}

uint32_t features_in_use(void)
{
	return level_in_use;
}

bool features_allow(enum feature_level level)
{
	return (uint32_t)level <= level_in_use;
}
