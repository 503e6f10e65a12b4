#pragma once

/* How the RocksDB engine feeds its change log. */

#include <rocksdb/c.h>

#include "storage/engine/change_log.h"

/* Call change_log_close after an error too. */
MUST_CHECK struct error *change_log_open(struct op *op, rocksdb_t *db, struct change_log **ret_log);
void change_log_close(struct change_log *log);

/* These two calls enclose each write, so that a reset can wait for the writes under way. */
void change_log_enter(struct change_log *log);
void change_log_leave(struct op *op, struct change_log *log, bool is_disk_low);

void change_log_add(struct op *op, struct change_log *log, rocksdb_writebatch_t *batch,
	const struct mutation *mutations, size_t count);
