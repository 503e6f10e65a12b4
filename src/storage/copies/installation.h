#pragma once

/* Reads and writes the installation's own rows: its id and the orphan alarm. Any thread. */

#include "storage/engine/engine.h"
#include "storage/schema/installation.h"

/* Normally there is one id. CAS is decided per data centre, so two data centres that start for the
 * first time at the same moment can each create one; all of them then belong to the installation.
 */
struct installation_ids {
	struct uuid *items; /* in the arena, ascending */
	size_t count;       /* at least 1 */
};

/* Creates the id if there is none. Nodes that call this at the same time get the same id. */
MUST_CHECK struct error *installation_ids_get(
	struct op *op, struct engine *engine, struct installation_ids *ret_ids);

MUST_CHECK struct error *orphan_alarm_get(
	struct op *op, struct engine *engine, struct orphan_alarm *ret_alarm);

/* Writes nothing if the stored alarm is the same. */
MUST_CHECK struct error *orphan_alarm_set(
	struct op *op, struct engine *engine, const struct orphan_alarm *alarm);
