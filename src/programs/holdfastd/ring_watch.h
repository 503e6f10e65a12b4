#pragma once

/* Records the absences of Cassandra's hosts in the data directory, and reports the accounts whose
 * commits the replicas have lost. */

#include "programs/runtime/storage.h"

struct ring_watch;

/* NULL with another engine. It sets storage->cassandra.absences_file, so it must start before and
 * stop after everything that asks for health. */
struct ring_watch *ring_watch_start(struct storage *storage, const struct data_directory *data);
void ring_watch_stop(struct ring_watch *watch);
