#pragma once

/* Within src/mta/rules: the values of the rules.* and redis.* settings. */

#include "base/macros.h"

struct rules_config {
	const char *file;
	bool scans_lmtp;
	const char *redis_address, *redis_user, *redis_password_file, *redis_prefix;
	uint64_t redis_timeout_ms;
};

extern struct rules_config rules_config;
