/* Keeps MTA-STS policies in the row store, for restarts and for the other nodes. */

#include "storage/engine/engine.h"
#include "storage/engine/rows.h"
#include "mta/transport/sts.h"
#include "storage/schema/sending.h"

struct error *sts_store_read(struct op *op, struct engine *engine, struct slice domain,
	struct stored_sts_policy *ret_row)
{
	bool found = false;
	*ret_row = (struct stored_sts_policy){0};
	if (engine)
		TRY(rows_get(engine, op, &sts_policy_table, domain, key_kind_row(&op->arena, 0),
			&stored_sts_policy_row, &found, ret_row));
	return NULL;
}

struct error *sts_store_write(struct op *op, struct engine *engine, struct slice domain,
	const struct stored_sts_policy *row)
{
	if (!engine)
		return NULL;
	return rows_put(engine, op, &sts_policy_table, domain, key_kind_row(&op->arena, 0),
		&stored_sts_policy_row, row, row->fetched_us);
}
