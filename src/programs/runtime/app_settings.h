#pragma once

/* Settings of the process as a whole. */

#include "base/setting.h"

enum node_role { ROLE_BOTH, ROLE_FRONT, ROLE_WORKER };

struct app_config {
	const char *user;
	const char *data;
	const char *domains;
	int role;      /* enum node_role */
	int log_level; /* enum log_level */
	int log_format;
	bool store_exists;
	bool dumps_core;
	bool refuses_when_cut_off;
	uint64_t poll_ms, bus_poll_ms;
	uint64_t clock_ahead_ms, clock_behind_ms; /* for tests */
	uint64_t token_period_ms;                 /* only tests change it */
	uint64_t feature_level;                   /* for tests; 0: this release's */
};

extern struct app_config app_config;
extern const struct setting app_settings[];
extern const struct setting node_settings[];

/* Applies the settings of the log and the clock. */
void app_apply_settings(void);
