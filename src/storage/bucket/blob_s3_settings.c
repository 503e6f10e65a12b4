#include "storage/bucket/blob_s3.h"

#include "wire/s3/settings.h"

struct blob_s3_config blob_s3_config, blob_fallback_s3_config;

/* clang-format off */
const struct setting blob_s3_settings[] = {
	{"s3.bucket", SETTING_TEXT, &blob_s3_config.client.bucket, "", 0, 0, NULL, false,
		"Bucket for message content. It must already exist."},
	{"s3.prefix", SETTING_TEXT, &blob_s3_config.prefix, "content/", 0, 0, NULL, false,
		"Prefix of every object name."},
	S3_BUCKET_SETTINGS("s3.", blob_s3_config.client),
	{"s3.allow_versioning", SETTING_BOOL, &blob_s3_config.allows_versioning, "no", 0, 0, NULL, false,
		"Do not warn about a versioned bucket; set this when a lifecycle rule expires the old versions of purged mail."},
	{"s3.connect_timeout", SETTING_DURATION, &blob_s3_config.client.connect_ms, "3 s", 100, 600000, NULL, false,
		"Connection timeout."},
	{"s3.stall_timeout", SETTING_DURATION, &blob_s3_config.client.stall_ms, "10 s", 1000, 600000, NULL, false,
		"Abort a request that transfers no data for this long (whole seconds)."},
	{"s3.tries", SETTING_NUMBER, &blob_s3_config.client.tries, "5", 1, 100, NULL, false,
		"Maximum attempts per request, within the command's deadline."},
	{"s3.parallel", SETTING_NUMBER, &blob_s3_config.client.parallel, "8", 1, 256, NULL, false,
		"Maximum concurrent requests per command.", .level_default[2] = "50"},
	{"s3.part_size", SETTING_BYTES, &blob_s3_config.client.part_bytes, "16 MiB", 5242880, 1073741824, NULL, false,
		"Part size for multipart uploads. Parts are sent in parallel."},
	{"fallback_s3.bucket", SETTING_TEXT, &blob_fallback_s3_config.client.bucket, "", 0, 0, NULL, false,
		"Bucket of content.fallback_store. It has the timeouts and limits of the section s3."},
	{"fallback_s3.prefix", SETTING_TEXT, &blob_fallback_s3_config.prefix, "content/", 0, 0, NULL, false,
		"Prefix of every object name."},
	S3_BUCKET_SETTINGS("fallback_s3.", blob_fallback_s3_config.client),
};
const size_t blob_s3_setting_count = ARRAY_SIZE(blob_s3_settings);
/* clang-format on */
