#pragma once

/* The settings in the section `sieve`. */

#include "base/setting.h"

struct sieve_config {
	const char *before, *after, *global;
	uint64_t max_scripts;
	uint64_t max_script_bytes;
	uint64_t quota_bytes;
	uint64_t max_redirects;
	bool creates_folders;
};

extern struct sieve_config sieve_config;
extern const struct setting sieve_settings[];
