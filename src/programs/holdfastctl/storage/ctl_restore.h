#pragma once

#include <jansson.h>

#include "storage/checkpoint/folder.h"

struct restore_request {
	const char *config_path;
	const struct backup_folder *folder;
	const char *id; /* NULL: the last backup */
	const char *directory;
	bool keeps_uidvalidity;
};

/* Restores a backup, renews UIDVALIDITY, and verifies every message against its summary, its
 * content and the counts. *ret_findings gets the findings, even after an error, and the caller
 * releases it. ERR_CORRUPT: something is damaged. */
MUST_CHECK struct error *ctl_restore(struct op *op, const struct restore_request *request,
	const struct file_watch *watch, json_t **ret_findings);
