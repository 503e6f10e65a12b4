#include "storage/bucket/blob_s3.h"

#include "wire/s3/settings.h"

struct blob_s3_config blob_s3_config, blob_fallback_s3_config;

/* clang-format off */
const struct setting blob_s3_settings[] = {
	{"s3.bucket", SETTING_TEXT, &blob_s3_config.client.bucket, .default_value = "",
		.help = "Bucket for message content. It must already exist."},
	{"s3.prefix", SETTING_TEXT, &blob_s3_config.prefix, .default_value = "content/",
		.help = "Prefix of every object name."},
	S3_BUCKET_SETTINGS("s3.", blob_s3_config.client),
	{"s3.allow_versioning", SETTING_BOOL, &blob_s3_config.allows_versioning, .default_value = "no",
		.help = "Do not warn about a versioned bucket; set this when a lifecycle rule expires the old versions of purged mail."},
	{"s3.connect_timeout", SETTING_DURATION, &blob_s3_config.client.connect_ms, .default_value = "3 s", .min = 100, .max = 600000,
		.help = "Connection timeout."},
	{"s3.stall_timeout", SETTING_DURATION, &blob_s3_config.client.stall_ms, .default_value = "10 s", .min = 1000, .max = 600000,
		.help = "Abort a request that transfers no data for this long (whole seconds)."},
	{"s3.tries", SETTING_NUMBER, &blob_s3_config.client.tries, .default_value = "5", .min = 1, .max = 100,
		.help = "Maximum attempts per request, within the command's deadline."},
	{"s3.parallel", SETTING_NUMBER, &blob_s3_config.client.parallel, .default_value = "50", .min = 1, .max = 256,
		.help = "Maximum concurrent requests per command."},
	{"s3.part_size", SETTING_BYTES, &blob_s3_config.client.part_bytes, .default_value = "16 MiB", .min = 5242880, .max = 1073741824,
		.help = "Part size for multipart uploads. Parts are sent in parallel."},
	{"fallback_s3.bucket", SETTING_TEXT, &blob_fallback_s3_config.client.bucket, .default_value = "",
		.help = "Bucket of content.fallback_store. It has the timeouts and limits of the section s3."},
	{"fallback_s3.prefix", SETTING_TEXT, &blob_fallback_s3_config.prefix, .default_value = "content/",
		.help = "Prefix of every object name."},
	S3_BUCKET_SETTINGS("fallback_s3.", blob_fallback_s3_config.client),
	{},
};
/* clang-format on */
