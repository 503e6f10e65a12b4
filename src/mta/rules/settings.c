/* The settings of the rules and of the shared rate limits. */

#include "mta/rules/settings.h"

#include "mta/rules/rules.h"

struct rules_config rules_config;

/* clang-format off */
const struct setting rules_settings[] = {
	{"rules.file", SETTING_FILE, &rules_config.file, "", 0, 0, NULL, true,
		"YAML file with the rules that accept, refuse, change and route mail. A reload reads it again."},
	{"rules.drop_lists", SETTING_BOOL, &rules_config.applies_drop_lists, "no", 0, 0, NULL, false,
		"Refuse senders on a drop list at RCPT, unless a rule in rules.file tests the drop lists itself.", .level_default[2] = "yes"},
	{"rules.local_ends_at_tenant", SETTING_BOOL, &rules_config.local_ends_at_tenant, "no", 0, 0, NULL, false,
		"For mail from a login or a trusted network, the condition recipient_local is false in another tenant.", .level_default[6] = "yes"},
	{"lmtp.scan", SETTING_BOOL, &rules_config.scans_lmtp, "no", 0, 0, NULL, true,
		"Also pass mail that arrives by LMTP to the spam and virus filters."},
	{"redis.address", SETTING_TEXT, &rules_config.redis_address, "", 0, 0, NULL, false,
		"Redis server through which nodes share rate limits, as HOST:PORT or the path of a Unix socket. Empty counts on each node separately."},
	{"redis.user", SETTING_TEXT, &rules_config.redis_user, "", 0, 0, NULL, false,
		"User name for Redis. Empty is its default user."},
	{"redis.password_file", SETTING_SECRET_FILE, &rules_config.redis_password_file, "", 0, 0, NULL, false,
		"File whose first line is the Redis password. The connection is not encrypted."},
	{"redis.prefix", SETTING_TEXT, &rules_config.redis_prefix, "holdfast:", 0, 0, NULL, false,
		"Prefix of the keys in Redis. Nodes with the same prefix share their counters."},
	{"redis.timeout", SETTING_DURATION, &rules_config.redis_timeout_ms, "250 ms", 1, 10000, NULL, false,
		"Timeout for one request to Redis. After a failure, a node uses its own counters until Redis responds again."},
};
const size_t rules_setting_count = ARRAY_SIZE(rules_settings);
/* clang-format on */
