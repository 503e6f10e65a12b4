/* The rows of account_home: see homes.h. */

#include "storage/commit/homes.h"

#include "storage/engine/site_orders.h"

/* A row never changes, so all its writers use one version. */
#define VERSION 1

struct error *epoch_read_state(struct op *op, struct engine *engine, struct account_id account,
	struct epoch epoch, bool *ret_found, struct account_static *ret_state)
{
	struct engine_row row;
	*ret_state = (struct account_static){0};
	TRY(engine_get_or_relaxed(engine, op, &account_table, key_epoch(&op->arena, account, epoch),
		SLICE_NONE, ret_found, &row));
	return *ret_found ? row_decode(op, &account_static_row, row.value, ret_state) : NULL;
}

static struct generation *add_generation(struct account_homes *homes, uint32_t id)
{
	size_t at = 0;
	while (at < homes->count && homes->items[at].last.generation < id)
		at++;
	if (at < homes->count && homes->items[at].last.generation == id)
		return &homes->items[at];
	memmove(homes->items + at + 1, homes->items + at,
		(homes->count++ - at) * sizeof(*homes->items));
	/* A generation's first home is the data centre that began it. */
	homes->items[at] =
		(struct generation){.last = {.generation = id, .site = id & 0xff}, .is_open = !id};
	return &homes->items[at];
}

/* Rows come in key order: the epochs of a generation ascend, and so do its stages. */
static struct error *take_row(struct op *op, struct engine *engine, const struct engine_row *row,
	struct account_homes *homes)
{
	struct reader key = reader_of(row->key);
	uint8_t kind = reader_u8(&key);
	struct generation *generation = add_generation(homes, reader_u32(&key));
	uint32_t number = reader_u32(&key);
	struct home_epoch epoch;
	TRY(sites_know_number(op, engine, generation->last.site));
	if (kind == HOME_STAGE) {
		generation->is_reported |= number == STAGE_REPORTED;
		if (number != STAGE_REPORTED)
			generation->stage = (enum generation_stage)number;
		generation->is_open |= number == STAGE_OPEN;
		return number == STAGE_OPEN
			       ? row_decode(op, &home_stage_row, row->value, &generation->opening)
			       : NULL;
	}
	TRY(row_decode(op, &home_epoch_row, row->value, &epoch));
	TRY(sites_know_number(op, engine, epoch.site));
	generation->previous_site = generation->last.site;
	generation->last.move = number;
	generation->last.site = epoch.site;
	return NULL;
}

/* Finds the home of an account that has no row in account_home, because it is older than that table
 * or was created with a single data centre. Its static row names the home. That value never
 * changes, so any replica may be read. */
static struct error *read_first_home(struct op *op, struct engine *engine,
	struct account_id account, bool asks_others, bool *ret_found, unsigned *ret_site)
{
	const char *names[SITES_MAX];
	struct account_static state;
	size_t count = asks_others ? sites_required(engine->sites, names) : 0;
	TRY(epoch_read_state(op, engine, account, (struct epoch){0}, ret_found, &state));
	for (size_t i = 1; i < count && !*ret_found; i++) {
		ROUTE_VIA(op, names[i]);
		if (sites_are_cut(engine->sites))
			return op_fail(op, ERR_UNAVAILABLE,
				"the account is not known here, and a data centre does not answer");
		TRY(epoch_read_state(op, engine, account, (struct epoch){0}, ret_found, &state));
	}
	*ret_site = 0;
	return state.home.len ? sites_discover(op, engine, state.home, ret_site) : NULL;
}

static struct error *read_homes(struct op *op, struct engine *engine, struct account_id account,
	enum read_level level, bool asks_others, struct account_homes *homes)
{
	struct slice partition = key_id(&op->arena, account.uuid);
	ROUTE_VIA(op, NULL);
	*homes = (struct account_homes){0};
	if (level == READ_EVERYWHERE && engine->has_remote_datacenters)
		TRY(engine_scan(engine, op, &account_home_table, partition, SLICE_NONE, SLICE_NONE,
			SIZE_MAX, false, level, &homes->rows));
	else
		TRY(engine_scan_or_relaxed(engine, op, &account_home_table, partition, SLICE_NONE,
			SLICE_NONE, SIZE_MAX, &homes->rows));
	homes->items = ARENA_ARRAY(&op->arena, struct generation, homes->rows.count + 1);
	if (!homes->rows.count ||
		!slice_equal(homes->rows.rows[0].key, key_home(&op->arena, HOME_EPOCH, 0, 0))) {
		bool found;
		unsigned site;
		TRY(read_first_home(
			op, engine, account, asks_others && !homes->rows.count, &found, &site));
		if (found)
			add_generation(homes, 0)->last.site = site;
	}
	for (size_t i = 0; i < homes->rows.count; i++)
		TRY(take_row(op, engine, &homes->rows.rows[i], homes));
	for (size_t i = 0; i < homes->count; i++)
		if (homes->items[i].is_open)
			homes->live = &homes->items[i];
	if (homes->count && !homes->live)
		return op_fail(op, ERR_UNAVAILABLE, "the account's first home is not known here");
	return NULL;
}

struct error *homes_read(struct op *op, struct engine *engine, struct account_id account,
	enum read_level level, struct account_homes *ret_homes)
{
	return read_homes(op, engine, account, level, true, ret_homes);
}

const struct generation *homes_find(const struct account_homes *homes, uint32_t generation)
{
	for (size_t i = 0; i < homes->count; i++)
		if (homes->items[i].last.generation == generation)
			return &homes->items[i];
	return NULL;
}

struct error *generation_find_required_site(struct op *op, struct engine *engine,
	struct account_id account, const struct generation *generation, unsigned *ret_site)
{
	const struct epoch last = generation->last;
	struct account_static state;
	bool exists;
	*ret_site = last.site;
	if (!last.move || sites_is_lost(engine->sites, last.site) ||
		!sites_is_lost(engine->sites, generation->previous_site))
		return NULL;
	ROUTE_VIA(op, sites_get(engine->sites, last.site).name);
	TRY(epoch_read_state(op, engine, account, last, &exists, &state));
	*ret_site = exists ? last.site : generation->previous_site;
	return NULL;
}

bool generation_is_pending(
	struct sites *sites, const struct account_homes *homes, const struct generation *generation)
{
	bool is_removed =
		sites_get(sites, generation->last.site).state == SITE_REMOVED ||
		(generation->last.move &&
			sites_get(sites, generation->previous_site).state == SITE_REMOVED);
	return generation != homes->live && generation->stage != STAGE_DELETED &&
	       !(is_removed && generation->stage == STAGE_SALVAGE_DELETED);
}

bool homes_are_settled(struct sites *sites, const struct account_homes *homes)
{
	for (size_t i = 0; i < homes->count; i++)
		if (generation_is_pending(sites, homes, &homes->items[i]))
			return false;
	return true;
}

static struct error *write_row(struct op *op, struct engine *engine, struct account_id account,
	struct slice key, struct slice value, enum engine_durability durability)
{
	const struct mutation row = {.table = &account_home_table,
		.partition = key_id(&op->arena, account.uuid),
		.key = key,
		.value = value,
		.version = VERSION};
	ROUTE_VIA(op, NULL);
	struct error *err = engine_write(engine, op, &row, 1, durability);
	/* An uncertain write of this row changes no mail, so it is reported as a refusal, which the
	 * caller may retry. */
	if (err && err->kind == ERR_UNCERTAIN)
		error_reclassify(err, ERR_UNAVAILABLE);
	return err;
}

struct error *homes_record_epoch(struct op *op, struct engine *engine, struct account_id account,
	struct epoch epoch, enum engine_durability durability)
{
	const struct home_epoch row = {.site = (uint8_t)epoch.site};
	return write_row(op, engine, account,
		key_home(&op->arena, HOME_EPOCH, epoch.generation, epoch.move),
		row_encode_in(&op->arena, &home_epoch_row, &row), durability);
}

struct error *homes_record_stage(struct op *op, struct engine *engine, struct account_id account,
	uint32_t generation, enum generation_stage stage, const struct home_stage *details)
{
	return write_row(op, engine, account, key_home(&op->arena, HOME_STAGE, generation, stage),
		row_encode_in(&op->arena, &home_stage_row, details), DURABLE_EVERYWHERE);
}

struct error *homes_resend(struct op *op, struct engine *engine, struct account_id account,
	const struct account_homes *homes)
{
	struct mutations rows = {.arena = &op->arena};
	for (size_t i = 0; i < homes->rows.count; i++)
		mutations_put(&rows, &account_home_table, key_id(&op->arena, account.uuid),
			homes->rows.rows[i].key, homes->rows.rows[i].value, VERSION);
	return engine_write(engine, op, rows.items, rows.count, DURABLE_EVERYWHERE);
}

struct error *homes_choose_first(struct op *op, struct engine *engine, struct account_id account)
{
	struct account_homes homes;
	const struct epoch first = {.site = sites_heir(engine->sites, sites_local(engine->sites))};
	TRY(read_homes(op, engine, account, READ_NORMAL, false, &homes));
	return homes.count ? NULL : homes_record_epoch(op, engine, account, first, DURABLE);
}
