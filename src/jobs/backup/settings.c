/* Declares and checks backup.*. */

#include "jobs/backup/settings.h"

#include "jobs/backup/store.h"
#include "storage/bucket/blob_s3.h"
#include "wire/s3/settings.h"

struct backup_config backup_config;

/* clang-format off */
const struct setting backup_settings[] = {
	{"backup.directory", SETTING_TEXT, &backup_config.directory, .default_value = "", .help = "Directory that scheduled backups are written to. In a cluster, every node must see the same one."},
	{"backup.required", SETTING_BOOL, &backup_config.is_required, .default_value = "yes", .reloadable = true, .help = "In a cluster, health reports it if no node has a backup destination. Turn it off if you back up the database by other means."},
	{"backup.interval", SETTING_DURATION, &backup_config.interval_ms, .default_value = "1 d", .max = 31536000000, .reloadable = true, .help = "Time between backups. 0: only holdfastctl backup run starts one."},
	{"backup.max_age", SETTING_DURATION, &backup_config.max_age_ms, .default_value = "0", .max = 31536000000, .reloadable = true, .help = "Health reports a complete backup that is older than this. 0 means twice backup.interval, or two days without a schedule."},
	{"backup.keep_last", SETTING_NUMBER, &backup_config.keep_last, .default_value = "3", .min = 1, .max = 10000, .reloadable = true, .help = "Number of the latest runs that pruning keeps."},
	{"backup.keep_daily", SETTING_NUMBER, &backup_config.keep_daily, .default_value = "7", .max = 10000, .reloadable = true, .help = "Number of days for which pruning keeps the day's last run."},
	{"backup.keep_weekly", SETTING_NUMBER, &backup_config.keep_weekly, .default_value = "4", .max = 10000, .reloadable = true, .help = "Number of weeks for which pruning keeps the week's last run."},
	{"backup.keep_monthly", SETTING_NUMBER, &backup_config.keep_monthly, .default_value = "0", .max = 10000, .reloadable = true, .help = "Number of months for which pruning keeps the month's last run."},
	{"backup.repack_after", SETTING_DURATION, &backup_config.repack_ms, .default_value = "90 d", .max = 315360000000, .reloadable = true, .help = "A pack of this age is replaced if it holds anything that is no longer needed, such as purged mail."},
	{"backup.verify_period", SETTING_DURATION, &backup_config.verify_ms, .default_value = "30 d", .max = 315360000000, .reloadable = true, .help = "Each run reads a share of the old packs, so that all are read within this time, and copies the mail of damaged ones again. 0: runs check only the sizes."},
	{"backup.read_only", SETTING_BOOL, &backup_config.is_read_only, .default_value = "no", .help = "Only verify and restore; never write to the destination or prune it. For a restore drill."},
	{"backup.pack_size", SETTING_BYTES, &backup_config.pack_bytes, .default_value = "32 MiB", .min = 4096, .max = 536870912, .reloadable = true, .help = "Size of the objects in which a backup collects messages."},
	{"backup.key_file", SETTING_FILE, &backup_config.key_file, .default_value = "", .help = "File of keys that encrypt the backup, in the format of content.key_file. A new first key makes the next run copy everything."},
	{"backup.s3_bucket", SETTING_TEXT, &backup_config.s3.bucket, .default_value = "", .help = "Bucket that backups are written to, instead of backup.directory. It must exist, and must not be s3.bucket."},
	{"backup.s3_prefix", SETTING_TEXT, &backup_config.s3_prefix, .default_value = "backup/", .help = "As s3.prefix, for the backup."},
	S3_BUCKET_SETTINGS("backup.s3_", backup_config.s3),
	{"backup.s3_extend_locks", SETTING_BOOL, &backup_config.extends_locks, .default_value = "yes", .help = "If the bucket has Object Lock with a default retention, each run locks the older packs that it uses again. An explicit yes also fails the run if no such retention can be read."},
	{"backup.s3_read_versions", SETTING_BOOL, &backup_config.reads_versions, .default_value = "no", .help = "Read the oldest version of each object, to restore from a versioned bucket whose objects were deleted or overwritten. It implies backup.read_only."},
	{},
};
/* clang-format on */

bool backup_is_configured(void)
{
	return backup_config.directory || backup_config.s3.bucket;
}

bool backup_is_writable(void)
{
	return backup_is_configured() && !backup_config.is_read_only &&
	       !backup_config.reads_versions;
}

static bool is_same(const char *left, const char *right)
{
	return slice_equal(slice_from_cstr(left), slice_from_cstr(right));
}

static struct error *check_directory(struct op *op, const char *data)
{
	const char *directory = backup_config.directory;
	size_t length = strlen(data);
	if (backup_config.s3.bucket)
		return op_fail(op, ERR_INVALID, "set either this or backup.s3_bucket, not both");
	if (directory[0] != '/')
		return op_fail(op, ERR_INVALID, "must be an absolute path");
	if (strncmp(directory, data, length) == 0 &&
		(!directory[length] || directory[length] == '/'))
		return op_fail(op, ERR_INVALID, "must be outside the data directory");
	return NULL;
}

static struct error *check_bucket(struct op *op)
{
	const struct s3_config *own = &backup_config.s3, *content = &blob_s3_config.client;
	int sources = (own->credentials_file != NULL) + (own->token_file != NULL) +
		      (own->access_key && own->secret_file);
	if (!own->endpoint)
		return op_fail(op, ERR_INVALID, "requires backup.s3_endpoint");
	if (sources != 1)
		return op_fail(op, ERR_INVALID,
			"requires exactly one of backup.s3_access_key with backup.s3_secret_file, "
			"backup.s3_credentials_file and backup.s3_web_identity_token_file");
	if (is_same(own->bucket, content->bucket) && is_same(own->endpoint, content->endpoint))
		return op_fail(
			op, ERR_INVALID, "must not be the bucket of the content (s3.bucket)");
	return NULL;
}

struct error *backup_config_check(struct op *op, const char *data, const char **ret_setting)
{
	struct backup_store *store;
	if (!backup_is_configured())
		return NULL;
	*ret_setting = backup_config.directory ? "backup.directory" : "backup.s3_bucket";
	TRY(backup_config.directory ? check_directory(op, data) : check_bucket(op));
	TRY(backup_store_open(op, &store));
	backup_store_close(store);
	return NULL;
}
