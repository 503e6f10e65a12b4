/* Checks and stores an administrator's orders about data centres. */

#include "storage/cluster/data_centres.h"

#include "base/buf.h"
#include "base/log.h"
#include "storage/engine/site_orders.h"

static const char *configured_names(struct arena *arena, struct sites *sites)
{
	struct buf names = buf_in(arena);
	for (unsigned i = 0; i < sites_count(sites); i++)
		if (sites_get(sites, i).is_configured)
			buf_printf(&names, "%s%s", names.len ? ", " : "", sites_get(sites, i).name);
	return arena_cstr(arena, buf_as_slice(&names));
}

struct error *data_centre_find(
	struct op *op, struct engine *engine, struct slice name, unsigned *ret_number)
{
	struct sites *sites = engine->sites;
	if (!engine->has_remote_datacenters)
		return op_fail(op, ERR_INVALID,
			"this installation has one data centre; the command needs Cassandra with "
			"several in cassandra.replication");
	if (!sites_find(sites, name, ret_number) || !sites_get(sites, *ret_number).is_configured)
		return op_fail(op, ERR_INVALID,
			"the keyspace has no data centre \"" SLICE_FMT "\"; it has %s",
			SLICE_ARG(name), configured_names(&op->arena, sites));
	return NULL;
}

static bool can_read_register(struct op *op, struct engine *engine, enum read_level level)
{
	struct engine_row row;
	bool found;
	return !engine_get(
		engine, op, &site_table, key_sites(&op->arena), SLICE_NONE, level, &found, &row);
}

bool data_centres_have_majority(struct op *op, struct engine *engine)
{
	return can_read_register(op, engine, READ_SERIAL);
}

/* Can this data centre's replicas reach a quorum of every other's? One slow response does not count
 * as a network partition. */
static bool reaches_all_quorums(struct op *op, struct engine *engine)
{
	for (int attempt = 0; attempt < 2; attempt++)
		if (can_read_register(op, engine, READ_EVERYWHERE))
			return true;
	return false;
}

/* Returns the name of a data centre that does not respond, or NULL if all do. */
static const char *find_silent(struct op *op, struct engine *engine)
{
	for (unsigned i = 0; i < sites_count(engine->sites); i++)
		if (sites_get(engine->sites, i).is_configured && !sites_probe(op, engine, i))
			return sites_get(engine->sites, i).name;
	return NULL;
}

/* Also reads the latest orders. */
static struct error *require_all(struct op *op, struct engine *engine, const char *command)
{
	TRY(sites_refresh(op, engine));
	const char *silent = find_silent(op, engine);
	if (silent)
		return op_fail(op, ERR_INVALID,
			"a %s needs every data centre to answer, and %s does not; restore it first",
			command, silent);
	if (!reaches_all_quorums(op, engine))
		return op_fail(op, ERR_INVALID,
			"a %s needs the data centres' Cassandra nodes to reach each other; restore "
			"the link first",
			command);
	return NULL;
}

static struct error *find_heir(struct op *op, struct engine *engine, struct slice name,
	unsigned number, unsigned *ret_heir)
{
	TRY(data_centre_find(op, engine, name, ret_heir));
	if (*ret_heir == number)
		return op_fail(op, ERR_INVALID,
			"the accounts of " SLICE_FMT " must go to another data centre",
			SLICE_ARG(name));
	return NULL;
}

static struct error *require_in(struct op *op, struct site site)
{
	if (site.state == SITE_IN)
		return NULL;
	return op_fail(op, ERR_INVALID,
		"the data centre %s is in the state \"%s\"; run a full Cassandra repair and "
		"`holdfastctl dc rejoin %s` first",
		site.name, site_state_name(site.state), site.name);
}

/* ---- Drain ---- */

static struct error *default_heir(
	struct op *op, struct sites *sites, unsigned number, unsigned *ret_heir)
{
	unsigned candidates = 0;
	for (unsigned i = 0; i < sites_count(sites); i++) {
		const struct site site = sites_get(sites, i);
		if (i != number && site.is_configured && site.state == SITE_IN) {
			*ret_heir = i;
			candidates++;
		}
	}
	if (candidates == 1)
		return NULL;
	return op_fail(op, ERR_INVALID,
		candidates ? "several data centres could take the accounts; name one with --to"
			   : "no other data centre is in; see `holdfastctl dc status`");
}

struct error *data_centre_drain(
	struct op *op, struct engine *engine, struct slice name, struct slice heir_name)
{
	struct sites *sites = engine->sites;
	unsigned number, heir = 0;
	TRY(data_centre_find(op, engine, name, &number));
	TRY(require_all(op, engine, "drain"));
	TRY(require_in(op, sites_get(sites, number)));
	TRY(heir_name.len ? find_heir(op, engine, heir_name, number, &heir)
			  : default_heir(op, sites, number, &heir));
	const struct site target = sites_get(sites, heir);
	TRY(require_in(op, target));
	if (target.is_draining)
		return op_fail(op, ERR_INVALID,
			"the data centre %s is being drained; end that with `holdfastctl dc rejoin "
			"%s` first",
			target.name, target.name);
	TRY(sites_give_order(op, engine, ORDER_DRAIN, number, heir));
	log_info(op, "data-centre-drain", FIELD_TEXT("data_centre", sites_get(sites, number).name),
		FIELD_TEXT("to", target.name));
	return NULL;
}

/* ---- Failover ---- */

static struct error *require_unreachable(struct op *op, struct engine *engine, unsigned number)
{
	if (!sites_probe(op, engine, number))
		return NULL;
	/* The link is tested only if every data centre answers. An unreachable third one would fail
	 * the test, whatever the state of this one's link. */
	if (!find_silent(op, engine) && !reaches_all_quorums(op, engine))
		return NULL;
	const char *name = sites_get(engine->sites, number).name;
	return op_fail(op, ERR_INVALID,
		"the data centre %s answers; use `holdfastctl dc drain %s`, which clients do not "
		"notice",
		name, name);
}

static struct error *require_usable_heir(
	struct op *op, struct engine *engine, unsigned heir, bool force)
{
	const struct site site = sites_get(engine->sites, heir);
	if (!sites_probe(op, engine, heir))
		return op_fail(op, ERR_INVALID,
			"the data centre %s does not answer, so it cannot take the accounts",
			site.name);
	if (site.state != SITE_RETURNED)
		return require_in(op, site);
	if (force)
		return NULL;
	return op_fail(op, ERR_INVALID,
		"the data centre %s is new or has not rejoined since its own failover, so it may "
		"lack mail; "
		"add --force to accept that",
		site.name);
}

struct error *data_centre_failover(
	struct op *op, struct engine *engine, struct slice name, struct slice heir_name, bool force)
{
	struct sites *sites = engine->sites;
	unsigned number, heir;
	TRY(data_centre_find(op, engine, name, &number));
	TRY(find_heir(op, engine, heir_name, number, &heir));
	if (number == sites_local(sites))
		return op_fail(op, ERR_INVALID,
			"this node is in " SLICE_FMT "; run the command on a node in " SLICE_FMT,
			SLICE_ARG(name), SLICE_ARG(heir_name));
	TRY(sites_refresh(op, engine));
	const struct site site = sites_get(sites, number);
	if (site.state == SITE_OUT && site.heir == heir)
		return NULL;
	if (site.state == SITE_OUT)
		return op_fail(op, ERR_INVALID,
			"the data centre %s has already failed over to %s; if that is lost too, "
			"fail it over as well",
			site.name, sites_get(sites, site.heir).name);
	TRY(require_usable_heir(op, engine, heir, force));
	TRY(require_unreachable(op, engine, number));
	TRY(sites_give_order(op, engine, ORDER_FAILOVER, number, heir));
	log_warn(op, "data-centre-failover", FIELD_TEXT("data_centre", site.name),
		FIELD_TEXT("to", sites_get(sites, heir).name));
	return NULL;
}

/* ---- Rejoin ---- */

/* Until it is repaired, the data centre lacks whatever was written while it was out of service. */
static struct error *require_repair(struct op *op, struct engine *engine, struct site site,
	bool force, const char **ret_warning)
{
	uint64_t repaired_us = 0;
	struct error *err = engine->ops->last_repair
				    ? engine->ops->last_repair(engine, op, &repaired_us)
				    : NULL;
	if (!err && repaired_us >= site.since_us)
		return NULL;
	const char *risk = arena_printf(&op->arena,
		"%s since %s returned, so its nodes may not show all mail; run `nodetool repair "
		"--full` on each of its hosts",
		err ? "Cassandra's history cannot be read to confirm a repair"
		    : "Cassandra has recorded no repair of the whole keyspace",
		site.name);
	if (!force)
		return op_fail(op, ERR_INVALID, "%s first, or add --force", risk);
	*ret_warning = risk;
	return NULL;
}

struct error *data_centre_rejoin(struct op *op, struct engine *engine, struct slice name,
	bool force, const char **ret_warning)
{
	unsigned number;
	*ret_warning = NULL;
	TRY(data_centre_find(op, engine, name, &number));
	TRY(require_all(op, engine, "rejoin"));
	const struct site site = sites_get(engine->sites, number);
	if (site.state == SITE_IN && !site.is_draining)
		return NULL;
	if (site.state != SITE_IN && site.state != SITE_RETURNED)
		return op_fail(op, ERR_INVALID,
			"the data centre %s is %s; wait until `holdfastctl dc status` shows it as "
			"returned, then run a full Cassandra repair",
			site.name, site_state_name(site.state));
	if (site.state == SITE_RETURNED)
		TRY(require_repair(op, engine, site, force, ret_warning));
	TRY(sites_give_order(op, engine, ORDER_REJOINED, number, 0));
	log_info(op, "data-centre-rejoin", FIELD_TEXT("data_centre", site.name));
	return NULL;
}
