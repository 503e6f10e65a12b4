#pragma once

/* The consistency levels, by Cassandra's names: how many replicas must have answered. Pure. */

#include "base/slice.h"

enum level {
	LEVEL_NONE, /* no level given: no fallback, or the engine has no levels */
	LEVEL_ANY,
	LEVEL_ONE,
	LEVEL_TWO,
	LEVEL_THREE,
	LEVEL_QUORUM,
	LEVEL_ALL,
	LEVEL_LOCAL_QUORUM,
	LEVEL_EACH_QUORUM,
	LEVEL_SERIAL,
	LEVEL_LOCAL_SERIAL,
	LEVEL_LOCAL_ONE,
	LEVEL_COUNT,
};

/* What a level is used for. */
enum level_use { LEVEL_FOR_READS, LEVEL_FOR_WRITES, LEVEL_FOR_SERIAL };

/* Returns a name such as "local_quorum", never NULL. */
const char *level_name(enum level level);

/* Parses a level's name, ignoring case and accepting - for _. Returns false if it is unknown. */
bool level_parse(struct slice name, enum level *ret_level);

/* Is the level valid for this use? ANY and EACH_QUORUM are not valid for reads. SERIAL and
 * LOCAL_SERIAL are valid for LEVEL_FOR_SERIAL only, and no other level is. */
bool level_usable(enum level level, enum level_use use);

/* Is a read at one level sure to see a write that the same data centre acknowledged at the other,
 * however many data centres there are? */
bool level_sees(enum level read, enum level write);
