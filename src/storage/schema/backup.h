#pragma once

/* What an installation knows about its backups. */

#include "storage/schema/keys.h"

/* Partition: the data centre and the destination, as text. The partition BACKUP_RESTORED uses three
 * fields differently. There, `last_run` is the run that the installation was restored from,
 * `failure` is set if the installation is an import, and `warning` is set if it shares its source's
 * bucket. */
#define BACKUP_RESTORED SLICE("restored")

struct backup_state {
	struct slice runs; /* ids of this installation's runs, each recorded before it is written */
	struct uuid last_run;   /* the newest finished run, which must be at the destination */
	struct uuid taken_over; /* the newest run there when we adopted the destination */
	uint64_t read_us;       /* when the backup was last read in full */
	struct slice failure;   /* why the last run failed */
	struct slice warning;   /* what the last run left for the operator */

	/* The remaining fields exist from feature level 8 on. */
	uint64_t archived_packs; /* the last run's packs in an archive storage class */
	uint64_t damage_us;     /* when a sample check found damage; 0: all packs were read since */
	uint8_t is_on_own_disk; /* the directory is not on the file system of the data directory */
	/* The encoded backup_state rows of other disks that have been used at this destination,
	 * each after its length as a varint. */
	struct slice other_disks;
};

extern const struct table backup_state_table;
extern const struct row_type backup_state_row;
