#pragma once

/* What storage.c and storage_cassandra.c share. */

#include "programs/runtime/storage.h"

/* Makes one attempt to connect to Cassandra. After ERR_UNAVAILABLE or ERR_TIMEOUT, a later attempt
 * may succeed. */
MUST_CHECK struct error *storage_open_cassandra(
	struct op *op, const struct data_directory *data, struct storage *storage);
