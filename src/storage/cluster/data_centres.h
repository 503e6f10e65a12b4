#pragma once

/* An administrator's commands about data centres: checks that each is safe, stores it as an order
 * and logs it. A refusal is ERR_INVALID, and says what to do instead. Any thread. */

#include "storage/engine/engine.h"

/* Finds the number of one of the keyspace's data centres. The call is refused if the keyspace has
 * only one. */
MUST_CHECK struct error *data_centre_find(
	struct op *op, struct engine *engine, struct slice name, unsigned *ret_number);

/* Orders the data centre `heir` to take over every account of `name` by planned moves. An empty
 * `heir` means the only other data centre in the state SITE_IN. A repeated drain also moves the
 * accounts that were created since. */
MUST_CHECK struct error *data_centre_drain(
	struct op *op, struct engine *engine, struct slice name, struct slice heir);

/* Orders the data centre `heir` to take over the accounts of `name`, which is unreachable. With
 * `force`, `heir` may be a data centre that has returned but not rejoined. Repeating the call
 * changes nothing. */
MUST_CHECK struct error *data_centre_failover(
	struct op *op, struct engine *engine, struct slice name, struct slice heir, bool force);

/* Ends the state "returned", or a drain. Repeating it changes nothing. *ret_warning is NULL unless
 * the data centre was accepted without a recorded repair. */
MUST_CHECK struct error *data_centre_rejoin(struct op *op, struct engine *engine, struct slice name,
	bool force, const char **ret_warning);

/* Does a majority of all replicas answer before the operation's deadline? */
bool data_centres_have_majority(struct op *op, struct engine *engine);
