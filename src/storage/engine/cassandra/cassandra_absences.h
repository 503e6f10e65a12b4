#pragma once

/* Tracks the downtime of the local Cassandra hosts as one node has seen it, and says what the
 * operator must do about it. Cassandra records neither how long a host was down nor that a host was
 * replaced. The functions are pure. Times are seconds since 1970. */

#include "base/health.h"
#include "wire/cql/cql.h"

struct absence {
	struct uuid host;
	uint64_t since_s; /* when the host was first found down; 0: it is up */
	bool is_outdated; /* the host was down for longer than gc_grace_seconds */
};

struct absences {
	struct absence *items; /* one for each host */
	size_t count;
	uint64_t repair_after_s; /* replicas may differ until a repair that ends after this time */
	uint32_t factor;         /* the local replication factor at the last look; 0: unknown */
};

struct ring_view {
	const struct cql_host *hosts;
	size_t count;
	uint64_t now_s, hint_window_s, grace_s;
	uint32_t factor; /* the keyspace's replication factor in this data centre; 0: unknown */
};

/* Returns the records in `before`, updated with the host states in `view`, in the arena. */
struct absences absences_observe(
	struct arena *arena, const struct absences *before, const struct ring_view *view);

/* Reports the hosts that are down or outdated. Returns true if an outdated one is running, whose
 * deleted rows a repair would spread. */
bool absences_report(const struct absences *absences, const struct ring_view *view,
	struct health_report *report);

/* Returns advice about the local hosts that are down, or NULL if none is. */
const char *absences_advise_on_outage(
	struct arena *arena, const struct cql_host *hosts, size_t count);

/* Formats the record: a line with repair_after_s and any factor, then one line for each host. */
const char *absences_format(struct arena *arena, const struct absences *absences);
bool absences_parse(struct arena *arena, struct slice text, struct absences *ret_absences);
