#pragma once

/* Says which of an account's messages a run lacks, and which older run has them. */

#include "base/hash_map.h"
#include "jobs/backup/restore.h"

/* Reports the account's messages that the run lacks. `damaged` has the keys of the chunks that
 * could not be read. If the run has nothing of the account, `entry` has only its id and address. */
MUST_CHECK struct error *backup_report_losses(struct op *op, const struct run_read_options *reading,
	const struct backup_entry *entry, const struct hash_map *damaged);
