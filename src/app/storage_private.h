#pragma once

/* What the parts of app/storage share. */

#include "app/storage.h"

/* storage_cassandra.c */
MUST_CHECK struct error *storage_wait_for_cassandra(struct op *op,
	const struct data_directory *data, struct storage *storage, bool (*is_told_to_stop)(void));

/* storage_work.c */
extern uint64_t storage_reclaim_interval_ms;
void storage_stop_working(struct storage *storage);
