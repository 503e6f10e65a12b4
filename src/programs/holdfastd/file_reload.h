#pragma once

/* What a reload does with the files that settings name. Secrets and certificates take effect, an
 * invalid one is reported and keeps its old value, and any other changed file is named as waiting
 * for a restart. The main thread only. */

#include "admin/admin.h"
#include "base/config/config.h"

struct file_reload;
struct storage;

/* Records the present state of the files. The arguments are borrowed. */
struct file_reload *file_reload_new(
	const struct config *config, struct admin *admin, const struct storage *storage);
void file_reload_free(struct file_reload *files);

/* Reloads the changed files. `waiting` lists the settings that need a restart, and the result is
 * that list plus the settings whose files need one. If `waiting` is NULL, the configuration was
 * refused, and only the admin token is read. */
const char *file_reload_run(struct op *op, struct file_reload *files, const char *waiting);
