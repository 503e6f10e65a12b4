#pragma once

/* Tries a new connection to each service now and then. Open connections hide a changed password,
 * certificate or access rule until the service restarts. The findings are warnings, and never
 * affect readiness. storage_monitor.h does the same for S3 and OpenSearch. */

#include "base/config/config.h"
#include "programs/runtime/storage.h"
#include "storage/bus/bus.h"

struct service_probes;

struct service_probes *service_probes_start(
	const struct config *config, struct storage *storage, struct bus *bus);
void service_probes_stop(struct service_probes *probes); /* may be NULL */

/* Probes all services at once, even with an LDAP password that was refused before. Call it after a
 * reload. */
void service_probes_repeat(struct service_probes *probes);
