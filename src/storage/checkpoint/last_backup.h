#pragma once

/* When the newest complete backup of a data directory was taken, for monitoring. It is the
 * modification time of an empty file in that directory. */

#include "base/op.h"

MUST_CHECK struct error *last_backup_record(struct op *op, const char *data, uint64_t taken_us);

/* Returns 0 if no backup is recorded, or if its time is in the future. */
uint64_t last_backup_us(struct op *op, const char *data);
