#include "search/index/opensearch/opensearch.h"

struct opensearch_options opensearch_config;

/* clang-format off */
const struct setting opensearch_settings[] = {
	{"opensearch.hosts", SETTING_WORDS, &opensearch_config.hosts, .default_value = "",
		.help = "OpenSearch URLs, separated by spaces: https://host:9200 or http://host:9200."},
	{"opensearch.user", SETTING_TEXT, &opensearch_config.user, .default_value = "",
		.help = "OpenSearch user name. Empty disables authentication."},
	{"opensearch.password_file", SETTING_SECRET_FILE, &opensearch_config.password_file, .default_value = "",
		.help = "File whose first line is the password."},
	{"opensearch.ca_file", SETTING_CERTIFICATE_FILE, &opensearch_config.ca_file, .default_value = "",
		.help = "CA certificates for verifying OpenSearch. Empty uses the system's."},
	{"opensearch.name", SETTING_TEXT, &opensearch_config.name, .default_value = "holdfast",
		.help = "Prefix of index names: lower-case letters, digits and '-'."},
	{"opensearch.connect_timeout", SETTING_DURATION, &opensearch_config.connect_ms, .default_value = "1 s", .min = 10, .max = 60000,
		.help = "Connection timeout."},
	{"opensearch.search_timeout", SETTING_DURATION, &opensearch_config.search_ms, .default_value = "2 s", .min = 10, .max = 60000,
		.help = "Timeout of one query. After it, the search scans the messages instead."},
	{"opensearch.write_timeout", SETTING_DURATION, &opensearch_config.write_ms, .default_value = "30 s", .min = 100, .max = 600000,
		.help = "Timeout of one write, including the wait until it is searchable."},
	{"opensearch.refresh_interval", SETTING_DURATION, &opensearch_config.refresh_ms, .default_value = "2 s", .min = 10, .max = 600000,
		.help = "Changed accounts are indexed together at this interval, or every 5 s if it is longer, so that they share a refresh. Full batches (search.batch) may wait four times as long. Searches find new mail at once either way. It is also the refresh interval of newly created indexes."},
	{"opensearch.shards", SETTING_NUMBER, &opensearch_config.shards, .default_value = "1", .min = 1, .max = 1024,
		.help = "Number of shards in newly created indexes. Each account is stored in one shard."},
	{"opensearch.replicas", SETTING_NUMBER, &opensearch_config.replicas, .default_value = "1", .max = 10,
		.help = "Number of replicas of each shard in newly created indexes."},
	{},
};
/* clang-format on */
