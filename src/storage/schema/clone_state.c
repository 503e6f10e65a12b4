/* The columns and the table of schema/clone_state.h. */

#include "storage/schema/clone_state.h"

static const struct column columns[] = {
	COLUMN(clone_state, revision, COLUMN_U64),
	COLUMN(clone_state, pending_steps, COLUMN_U8),
	COLUMN(clone_state, name, COLUMN_BYTES),
	COLUMN(clone_state, copy, COLUMN_U8),
	COLUMN(clone_state, reason, COLUMN_BYTES),
	COLUMN(clone_state, destinations, COLUMN_BYTES),
	COLUMN(clone_state, evidence, COLUMN_U8),
	COLUMN(clone_state, behind_version, COLUMN_U64),
	COLUMN(clone_state, count, COLUMN_U64),
	COLUMN(clone_state, nonce, COLUMN_U64),
	COLUMN(clone_state, pending_jump, COLUMN_U8),
	COLUMN(clone_state, jumped_to, COLUMN_U64),
	COLUMN(clone_state, markers_from, COLUMN_U64),
	COLUMN(clone_state, site_since_us, COLUMN_U64),
	COLUMN(clone_state, renewed_us, COLUMN_U64),
	COLUMN(clone_state, renewed_count, COLUMN_U64),
};

/* ROW() would name the row type after the struct, but the type keeps the name of its table. */
const struct row_type standing_row = {
	.name = "standing",
	.size = sizeof(struct clone_state),
	.columns = columns,
	.column_count = ARRAY_SIZE(columns),
};

const struct table standing_table = {
	.name = "standing",
	.id = 212,
	.kind = TABLE_CAS,
	.partition = {{"number", KEY_U8}, {"data_center", KEY_BYTES}},
	.static_row = &standing_row,
	.condition_columns = 1,
	.has_home = true,
};
