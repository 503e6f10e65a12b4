#pragma once

/* Reads and writes the register of data centres and the orders about them. Any thread. */

#include "storage/engine/engine.h"
#include "storage/engine/sites.h"
#include "storage/schema/sites.h"

/* Sets the engine's `sites`, `datacenter` and `has_remote_datacenters`. `names` must be the
 * keyspace's data centres: a new one is registered, and one that has left is recorded as
 * removed. */
MUST_CHECK struct error *sites_open(struct op *op, struct engine *engine, struct slice local,
	const struct slice *names, size_t count);

/* Reads the orders from every data centre, records which of them respond, and records the return of
 * one that was out of service. Call it about once a second. */
MUST_CHECK struct error *sites_refresh(struct op *op, struct engine *engine);

/* Probes a data centre once more after a request to it has failed. Returns false if it does not
 * respond. */
bool sites_probe(struct op *op, struct engine *engine, unsigned number);

/* Makes sure that this node knows all the orders that another node knew. That node committed
 * through the data centre `home`, and its sites_digest() was `digest`. */
MUST_CHECK struct error *sites_catch_up(
	struct op *op, struct engine *engine, uint64_t digest, unsigned home);

/* Looks up the number for a data centre name that was read from a row. An unregistered name belongs
 * to a data centre that left the keyspace under an earlier release, so this call registers it and
 * records it as removed. */
MUST_CHECK struct error *sites_discover(
	struct op *op, struct engine *engine, struct slice name, unsigned *ret_number);

/* Makes sure that this node knows the data centre with this number, which the caller has found in a
 * stored row. */
MUST_CHECK struct error *sites_know_number(struct op *op, struct engine *engine, unsigned number);

/* Stores an order with the durability that the resulting state requires, and applies it. */
MUST_CHECK struct error *sites_give_order(struct op *op, struct engine *engine,
	enum site_order_kind kind, unsigned site, unsigned heir);

/* Is this the only data centre, because there never was another or all others are removed? */
bool site_is_alone(const struct engine *engine);
