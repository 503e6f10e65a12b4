/* Keeps a node's view of the data centres current: see site_orders.h. A register, which is changed
 * by CAS, gives each data centre its number. A node reads the orders from every data centre that
 * answers, applies them, and stores locally those that its own data centre lacks. Nodes write some
 * orders themselves, when a data centre is added, is removed, or has returned. */

#include "storage/engine/site_orders.h"

#include "base/clock.h"
#include "base/log.h"
#include "storage/engine/sites_private.h"

#define PROBE_NS (3 * NS_PER_S)
#define REGISTER_ATTEMPTS 8

/* ---- The register ---- */

static struct error *take_names(struct op *op, struct sites *sites, struct slice names)
{
	struct reader reader = reader_of(names);
	AUTO_LOCK(&sites->lock);
	for (unsigned number = 0; reader.rest.len; number++) {
		struct slice name = reader_slice(&reader);
		if (reader.failed || number == SITES_MAX || name.len > SITE_NAME_MAX)
			return op_fail(op, ERR_CORRUPT, "the register of data centres is damaged");
		if (number < sites->count)
			continue;
		COPY_BYTES(sites->names[number], sizeof(sites->names[number]), name);
		sites->count = number + 1;
	}
	return NULL;
}

/* *ret_stored is the stored row, in the form that a CAS expects. */
static struct error *read_names(struct op *op, struct engine *engine, enum read_level level,
	struct site_names *ret_names, struct slice *ret_stored)
{
	struct engine_row row;
	bool found;
	*ret_names = (struct site_names){0};
	/* The register is decided by all data centres together. */
	ROUTE_VIA(op, NULL);
	TRY(engine_get(
		engine, op, &site_table, key_sites(&op->arena), SLICE_NONE, level, &found, &row));
	*ret_stored = found ? row.value : SLICE_NONE;
	if (found)
		TRY(row_decode(op, &site_names_row, row.value, ret_names));
	engine->sites->added |= ret_names->added;
	return take_names(op, engine->sites, ret_names->names);
}

static bool are_registered(struct sites *sites, const struct slice *names, size_t count)
{
	unsigned number;
	for (size_t i = 0; i < count; i++)
		if (!sites_find(sites, names[i], &number))
			return false;
	return true;
}

/* Adds data centres to the register. The first names are written together, so any later one is
 * marked as added: it lacks the earlier rows. */
static struct error *append_names(struct op *op, struct engine *engine, struct site_names next,
	struct slice stored, const struct slice *names, size_t count)
{
	struct buf list = buf_in(&op->arena);
	struct slice current;
	unsigned number = sites_count(engine->sites);
	buf_append(&list, next.names);
	for (size_t i = 0; i < count; i++) {
		if (are_registered(engine->sites, &names[i], 1))
			continue;
		if (number == SITES_MAX || names[i].len > SITE_NAME_MAX)
			return op_fail(op, ERR_INVALID,
				"a cluster can have %d data centres in its life, with names of up "
				"to %d bytes",
				SITES_MAX, SITE_NAME_MAX);
		buf_slice(&list, names[i]);
		next.added |= next.names.len ? 1U << number : 0;
		number++;
	}

	next.revision++;
	next.names = buf_as_slice(&list);
	const struct mutation row = {.table = &site_table,
		.partition = key_sites(&op->arena),
		.value = row_encode_in(&op->arena, &site_names_row, &next)};
	const struct cas cas = {.table = &site_table,
		.partition = row.partition,
		.expected = stored,
		.mutations = &row,
		.mutation_count = 1};
	ROUTE_VIA(op, NULL);
	struct error *err = engine_cas(engine, op, &cas, &current);
	/* The next serial read shows whether the CAS was applied. */
	return err && (err->kind == ERR_CONFLICT || err->kind == ERR_UNCERTAIN) ? NULL : err;
}

/* *ret_is_new is set if this call may have added a name. */
static struct error *register_names(struct op *op, struct engine *engine, const struct slice *names,
	size_t count, bool *ret_is_new)
{
	struct site_names known;
	struct slice stored;
	*ret_is_new = false;
	if (are_registered(engine->sites, names, count))
		return NULL;
	for (int attempt = 0; attempt < REGISTER_ATTEMPTS; attempt++) {
		TRY(read_names(op, engine, READ_SERIAL, &known, &stored));
		if (are_registered(engine->sites, names, count))
			return NULL;
		TRY(append_names(op, engine, known, stored, names, count));
		*ret_is_new = true;
	}
	return op_fail(op, ERR_UNAVAILABLE, "the data centres cannot be registered now");
}

struct error *sites_know_number(struct op *op, struct engine *engine, unsigned number)
{
	struct site_names names;
	struct slice stored;
	if (number >= sites_count(engine->sites))
		TRY(read_names(op, engine, READ_SERIAL, &names, &stored));
	if (number >= sites_count(engine->sites))
		return op_fail(op, ERR_CORRUPT, "no data centre has the number %u", number);
	return NULL;
}

/* ---- Orders ---- */

static void follow(struct op *op, struct sites *sites, const struct site_order *order)
{
	const struct site before = sites_get(sites, order->site);
	mutex_lock(&sites->lock);
	sites_take_order(sites, order);
	mutex_unlock(&sites->lock);
	const struct site now = sites_get(sites, order->site);
	if (now.state != before.state)
		log_info(op, "data-centre-state", FIELD_TEXT("data_centre", now.name),
			FIELD_TEXT("state", site_state_name(now.state)));
}

static void put_order(struct mutations *out, const struct site_order *order)
{
	struct arena *arena = out->arena;
	mutations_put(out, &site_order_table, key_sites(arena), key_site_order(arena, order),
		row_encode_in(arena, &site_order_row, order), order->stamp);
}

static struct error *scan_orders(
	struct op *op, struct engine *engine, enum read_level level, struct engine_rows *ret_rows)
{
	uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(op_time_left_ns(op), PROBE_NS);
	struct error *err = engine_scan(engine, op, &site_order_table, key_sites(&op->arena),
		SLICE_NONE, SLICE_NONE, SIZE_MAX, false, level, ret_rows);
	op->deadline_ns = deadline_ns;
	return err;
}

/* Reads and applies the orders that one data centre has stored. *ret_count is their number. */
static struct error *read_orders(
	struct op *op, struct engine *engine, unsigned number, size_t *ret_count)
{
	struct sites *sites = engine->sites;
	struct engine_rows rows = {0};
	ROUTE_VIA(op, sites->names[number]);
	struct error *err = scan_orders(op, engine, READ_NORMAL, &rows);
	mutex_lock(&sites->lock);
	sites->silences[number] = err ? MIN_OF(sites->silences[number] + 1, SILENCES_MAX) : 0;
	mutex_unlock(&sites->lock);
	TRY(err);
	for (size_t i = 0; i < rows.count; i++) {
		struct site_order order;
		TRY(row_decode(op, &site_order_row, rows.rows[i].value, &order));
		TRY(sites_know_number(op, engine, MAX_OF(order.site, order.heir)));
		follow(op, sites, &order);
	}
	*ret_count = rows.count;
	return NULL;
}

/* Stores in the local data centre the orders that this node has read from others. */
static struct error *copy_orders_here(struct op *op, struct engine *engine, size_t stored)
{
	struct sites *sites = engine->sites;
	struct mutations rows = {.arena = &op->arena};
	mutex_lock(&sites->lock);
	for (size_t i = 0; stored < sites->order_count && i < sites->order_count; i++)
		put_order(&rows, &sites->orders[i]);
	mutex_unlock(&sites->lock);
	ROUTE_VIA(op, sites->names[sites->local]);
	return engine_write(engine, op, rows.items, rows.count, DURABLE_HERE);
}

/* Returns the stamp for a new order. An automatic order gets the stamp just after the last one. So
 * all nodes write the same row, and an administrator's later order wins. */
static uint64_t next_stamp(struct sites *sites, enum site_order_kind kind, unsigned site)
{
	uint64_t last = 0;
	AUTO_LOCK(&sites->lock);
	for (size_t i = 0; i < sites->order_count; i++)
		if (sites->orders[i].site == site)
			last = sites->orders[i].stamp;
	if (kind == ORDER_RETURNED || kind == ORDER_REMOVED)
		return last + 1;
	return MAX_OF(clock_realtime_us(), last + 2);
}

static struct error *store_order(
	struct op *op, struct engine *engine, const struct site_order *order)
{
	bool needs_all = order->kind == ORDER_REJOINED || order->kind == ORDER_DRAIN;
	struct mutations rows = {.arena = &op->arena};
	put_order(&rows, order);
	ROUTE_VIA(op, NULL);
	TRY(engine_write(
		engine, op, rows.items, rows.count, needs_all ? DURABLE_EVERYWHERE : DURABLE_HERE));
	follow(op, engine->sites, order);
	return NULL;
}

struct error *sites_give_order(struct op *op, struct engine *engine, enum site_order_kind kind,
	unsigned site, unsigned heir)
{
	const struct site_order order = {.stamp = next_stamp(engine->sites, kind, site),
		.site = (uint8_t)site,
		.kind = (uint8_t)kind,
		.heir = (uint8_t)heir,
		.at_us = clock_realtime_us()};
	return store_order(op, engine, &order);
}

/* Records that the data centre has returned, if it is still in the state `from`. The stamp is taken
 * before that check, so that an order that arrives meanwhile is not overridden. */
static struct error *note_return(
	struct op *op, struct engine *engine, unsigned number, enum site_state from)
{
	const struct site_order order = {.stamp = next_stamp(engine->sites, ORDER_RETURNED, number),
		.site = (uint8_t)number,
		.kind = ORDER_RETURNED,
		.at_us = clock_realtime_us()};
	const struct site site = sites_get(engine->sites, number);
	return site.state == from && site.is_configured ? store_order(op, engine, &order) : NULL;
}

/* A new data centre lacks rows, just like one that has returned from an outage. So its first order
 * marks it as returned. */
static struct error *note_addition(struct op *op, struct engine *engine, unsigned number)
{
	const bool has_orders = next_stamp(engine->sites, ORDER_RETURNED, number) > 1;
	return engine->sites->added >> number & 1 && !has_orders
		       ? note_return(op, engine, number, SITE_IN)
		       : NULL;
}

static struct error *note_removal(struct op *op, struct engine *engine, unsigned number)
{
	unsigned heir = 0;
	while (!sites_get(engine->sites, heir).is_configured)
		heir++;
	return sites_give_order(op, engine, ORDER_REMOVED, number, heir);
}

/* ---- Keeping current ---- */

/* Can the data centres' replicas reach each other? They may not, even if this node reaches all of
 * them. */
static bool is_linked(struct op *op, struct engine *engine)
{
	struct sites *sites = engine->sites;
	struct engine_rows rows;
	bool all_answer = true;
	for (unsigned i = 0; i < sites->count; i++)
		all_answer &= !sites_get(sites, i).is_configured || sites_get(sites, i).answers;
	bool works = all_answer && !scan_orders(op, engine, READ_EVERYWHERE, &rows);
	AUTO_LOCK(&sites->lock);
	sites->link_failures = works ? 0 : MIN_OF(sites->link_failures + 1, SILENCES_MAX);
	return works;
}

/* A data centre that does not answer is no error, unless it is the local one. */
static struct error *read_all_orders(struct op *op, struct engine *engine)
{
	struct sites *sites = engine->sites;
	size_t here = 0, there;
	struct error *local = read_orders(op, engine, sites->local, &here);
	for (unsigned i = 0; i < sites->count; i++) {
		if (i == sites->local || !sites_get(sites, i).is_configured)
			continue;
		struct error *err = read_orders(op, engine, i, &there);
		if (err && !error_is_outage(err))
			return err;
	}
	return local ? local : copy_orders_here(op, engine, here);
}

struct error *sites_refresh(struct op *op, struct engine *engine)
{
	TRY(read_all_orders(op, engine));
	if (!engine->has_remote_datacenters || !is_linked(op, engine))
		return NULL;
	for (unsigned i = 0; i < sites_count(engine->sites); i++)
		TRY(note_return(op, engine, i, SITE_OUT));
	return NULL;
}

bool sites_probe(struct op *op, struct engine *engine, unsigned number)
{
	struct sites *sites = engine->sites;
	size_t count;
	if (!sites_get(sites, number).answers)
		return false;
	if (!read_orders(op, engine, number, &count))
		return true;
	/* If the operation's own deadline has passed, the failure says nothing about the data
	 * centre. */
	if (!op_time_left_ns(op))
		return true;
	AUTO_LOCK(&sites->lock);
	sites->silences[number] = SILENCES_MAX;
	return false;
}

static bool is_covered(struct sites *sites, uint64_t digest)
{
	if (!sites || !digest || digest == sites->digest)
		return true;
	AUTO_LOCK(&sites->lock);
	for (size_t i = 0; i < DIGESTS_KEPT; i++)
		if (sites->verified[i] == digest)
			return true;
	return false;
}

struct error *sites_catch_up(struct op *op, struct engine *engine, uint64_t digest, unsigned home)
{
	struct sites *sites = engine->sites;
	size_t count;
	if (is_covered(sites, digest))
		return NULL;
	TRY(read_orders(op, engine, home, &count));
	/* The digest may come from a node in a third data centre, whose orders have not reached the
	 * home yet. */
	for (unsigned i = 0; i < sites->count && !is_covered(sites, digest); i++)
		if (i != home && sites_get(sites, i).answers)
			TRY(read_orders(op, engine, i, &count));
	AUTO_LOCK(&sites->lock);
	sites->verified[sites->verified_count++ % DIGESTS_KEPT] = digest;
	return NULL;
}

struct error *sites_discover(
	struct op *op, struct engine *engine, struct slice name, unsigned *ret_number)
{
	bool is_new;
	size_t count;
	TRY(register_names(op, engine, &name, 1, &is_new));
	(void)sites_find(engine->sites, name, ret_number);
	if (is_new)
		return note_removal(op, engine, *ret_number);
	const struct site site = sites_get(engine->sites, *ret_number);
	if (site.is_configured || site.state == SITE_REMOVED)
		return NULL;
	return read_orders(op, engine, engine->sites->local, &count);
}

bool site_is_alone(const struct engine *engine)
{
	return !engine->has_remote_datacenters &&
	       (!sites_are_several(engine->sites) || sites_are_settled(engine->sites));
}

/* ---- The start ---- */

static struct error *register_all(struct op *op, struct engine *engine, struct slice local,
	const struct slice *names, size_t count)
{
	struct sites *sites = engine->sites;
	struct site_names stored;
	struct slice encoded;
	unsigned number;
	bool is_new;
	TRY(read_names(op, engine, READ_NORMAL, &stored, &encoded));
	TRY(register_names(op, engine, names, count, &is_new));
	for (size_t i = 0; i < count; i++)
		if (sites_find(sites, names[i], &number))
			sites->items[number].is_configured = true;
	if (!sites_find(sites, local, &number) || !sites->items[number].is_configured)
		return op_fail(op, ERR_INVALID,
			"the keyspace has no replicas in the data centre " SLICE_FMT,
			SLICE_ARG(local));
	sites->local = number;
	engine->datacenter = slice_from_cstr(sites->names[number]);
	return NULL;
}

struct error *sites_open(struct op *op, struct engine *engine, struct slice local,
	const struct slice *names, size_t count)
{
	sites_free(engine->sites);
	engine->sites = HEAP_NEW(struct sites);
	mutex_init(&engine->sites->lock);
	engine->has_remote_datacenters = count > 1;
	TRY(register_all(op, engine, local, names, count));
	if (!sites_are_several(engine->sites))
		return NULL;
	TRY(read_all_orders(op, engine));
	for (unsigned i = 0; i < sites_count(engine->sites); i++) {
		const struct site site = sites_get(engine->sites, i);
		TRY(note_addition(op, engine, i));
		TRY(note_return(op, engine, i, SITE_REMOVED));
		if (!site.is_configured && site.state != SITE_REMOVED)
			TRY(note_removal(op, engine, i));
	}
	return NULL;
}
