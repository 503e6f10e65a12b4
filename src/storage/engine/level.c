#include "storage/engine/level.h"

static const char *const names[LEVEL_COUNT] = {
	[LEVEL_NONE] = "none",
	[LEVEL_ANY] = "any",
	[LEVEL_ONE] = "one",
	[LEVEL_TWO] = "two",
	[LEVEL_THREE] = "three",
	[LEVEL_QUORUM] = "quorum",
	[LEVEL_ALL] = "all",
	[LEVEL_LOCAL_QUORUM] = "local_quorum",
	[LEVEL_EACH_QUORUM] = "each_quorum",
	[LEVEL_SERIAL] = "serial",
	[LEVEL_LOCAL_SERIAL] = "local_serial",
	[LEVEL_LOCAL_ONE] = "local_one",
};

const char *level_name(enum level level)
{
	return names[level];
}

/* Ignores case and accepts "-" for "_", because Dovecot writes local-quorum, and Cassandra
 * LOCAL_QUORUM. */
static bool is_spelling_of(struct slice text, const char *name)
{
	if (text.len != strlen(name))
		return false;
	for (size_t i = 0; i < text.len; i++)
		if ((AT(text, i) == '-' ? '_' : ascii_lower(AT(text, i))) != name[i])
			return false;
	return true;
}

bool level_parse(struct slice name, enum level *ret_level)
{
	for (enum level level = LEVEL_ANY; level < LEVEL_COUNT; level++) {
		if (is_spelling_of(name, names[level])) {
			*ret_level = level;
			return true;
		}
	}
	return false;
}

bool level_usable(enum level level, enum level_use use)
{
	bool serial = level == LEVEL_SERIAL || level == LEVEL_LOCAL_SERIAL;
	if (level == LEVEL_NONE)
		return false;
	if (use == LEVEL_FOR_SERIAL || serial)
		return serial && use == LEVEL_FOR_SERIAL;
	return use == LEVEL_FOR_WRITES || (level != LEVEL_ANY && level != LEVEL_EACH_QUORUM);
}

bool level_sees(enum level read, enum level write)
{
	if (read == LEVEL_NONE || write == LEVEL_NONE || write == LEVEL_ANY)
		return false;
	if (read == LEVEL_ALL || write == LEVEL_ALL)
		return true;
	if (read == LEVEL_LOCAL_QUORUM)
		return write == LEVEL_LOCAL_QUORUM || write == LEVEL_EACH_QUORUM;
	/* A global quorum need not overlap a local one, because most replicas may be in other data
	 * centres. */
	return read == LEVEL_QUORUM && (write == LEVEL_QUORUM || write == LEVEL_EACH_QUORUM);
}
