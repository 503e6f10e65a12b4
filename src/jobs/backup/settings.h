#pragma once

/* The settings of the logical backup. */

#include "base/setting.h"
#include "wire/s3/s3.h"

struct backup_config {
	const char *directory;
	struct s3_config s3;
	const char *s3_prefix;
	const char *key_file;
	uint64_t interval_ms, max_age_ms, repack_ms, verify_ms;
	uint64_t keep_last, keep_daily, keep_weekly, keep_monthly;
	uint64_t pack_bytes;
	bool is_required, is_read_only, reads_versions, extends_locks;
	/* backup.s3_extend_locks is set explicitly, so a bucket without Object Lock is an error. */
	bool is_extension_set;
};

extern struct backup_config backup_config;
extern const struct setting backup_settings[];

bool backup_is_configured(void);

/* Returns true if a backup destination is configured and this server may write to it. */
bool backup_is_writable(void);

/* Checks the backup settings. `data` is the data directory. After ERR_INVALID, *ret_setting names
 * the invalid setting. */
MUST_CHECK struct error *backup_config_check(
	struct op *op, const char *data, const char **ret_setting);
