/* The columns and the table of schema/backup.h. */

#include "storage/schema/backup.h"

ROW(backup_state_row, backup_state, COLUMN(backup_state, runs, COLUMN_BYTES),
	COLUMN(backup_state, last_run, COLUMN_UUID), COLUMN(backup_state, taken_over, COLUMN_UUID),
	COLUMN(backup_state, read_us, COLUMN_U64), COLUMN(backup_state, failure, COLUMN_BYTES),
	COLUMN(backup_state, warning, COLUMN_BYTES),
	COLUMN(backup_state, archived_packs, COLUMN_U64),
	COLUMN(backup_state, damage_us, COLUMN_U64),
	COLUMN(backup_state, other_disks, COLUMN_BYTES),
	COLUMN(backup_state, is_on_own_disk, COLUMN_U8));

const struct table backup_state_table = {
	.name = "backup_state",
	.id = 135,
	.kind = TABLE_PLAIN,
	.partition = {{"destination", KEY_BYTES}},
	.rows = {&backup_state_row},
};
