#pragma once

/* What the parts of app/storage share. */

#include "runtime/storage.h"

/* storage_cassandra.c */
MUST_CHECK struct error *storage_wait_for_cassandra(struct op *op,
	const struct data_directory *data, struct storage *storage, bool (*is_told_to_stop)(void));
