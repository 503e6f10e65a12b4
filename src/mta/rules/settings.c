/* The settings of the rules and of the shared rate limits. */

#include "mta/rules/settings.h"

#include "mta/rules/rules.h"

struct rules_config rules_config;

/* clang-format off */
const struct setting rules_settings[] = {
	{"rules.file", SETTING_FILE, &rules_config.file, .default_value = "", .reloadable = true,
		.help = "YAML file with the rules that accept, refuse, change and route mail. A reload reads it again."},
	{"lmtp.scan", SETTING_BOOL, &rules_config.scans_lmtp, .default_value = "no", .reloadable = true,
		.help = "Also pass mail that arrives by LMTP to the spam and virus filters."},
	{"redis.address", SETTING_TEXT, &rules_config.redis_address, .default_value = "",
		.help = "Redis server through which nodes share rate limits, as HOST:PORT or the path of a Unix socket. Empty counts on each node separately."},
	{"redis.user", SETTING_TEXT, &rules_config.redis_user, .default_value = "",
		.help = "User name for Redis. Empty is its default user."},
	{"redis.password_file", SETTING_SECRET_FILE, &rules_config.redis_password_file, .default_value = "",
		.help = "File whose first line is the Redis password. The connection is not encrypted."},
	{"redis.prefix", SETTING_TEXT, &rules_config.redis_prefix, .default_value = "holdfast:",
		.help = "Prefix of the keys in Redis. Nodes with the same prefix share their counters."},
	{"redis.timeout", SETTING_DURATION, &rules_config.redis_timeout_ms, .default_value = "250 ms", .min = 1, .max = 10000,
		.help = "Timeout for one request to Redis. After a failure, a node uses its own counters until Redis responds again."},
	{},
};
/* clang-format on */
