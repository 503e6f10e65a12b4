/* The columns and the table of schema/damage.h. */

#include "storage/schema/damage.h"

ROW(known_damage_row, known_damage, COLUMN(known_damage, found_us, COLUMN_U64));

const struct table known_damage_table = {
	.name = "known_damage",
	.id = 150,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.rows = {&known_damage_row},
};
