#include "programs/holdfastd/service_probes.h"

#include <stdlib.h>

#include "base/clock.h"
#include "mta/rules/redis.h"
#include "mta/scan/probe.h"
#include "programs/runtime/event_bus.h"
#include "programs/runtime/storage_monitor.h"
#include "storage/engine/postgresql/postgresql.h"
#include "users/auth/oidc_provider.h"
#include "users/directory/ldap/ldap_settings.h"

/* A service is probed only once in this many intervals of health.probe_interval, because each login
 * costs the service a password hash. */
#define INTERVALS_PER_PROBE 6
#define AFTER_FAILURE_NS (5 * NS_PER_S)
#define TIMEOUT_NS (20 * NS_PER_S)

enum service { POSTGRESQL, CASSANDRA, RABBITMQ, LDAP, OIDC, REDIS, RSPAMD, MILTERS, SERVICE_COUNT };

static const struct {
	enum health_concern concern;
	const char *problem;
} findings[SERVICE_COUNT] = {
	[POSTGRESQL] = {HEALTH_STORAGE,
		"new connections to PostgreSQL fail, so mail stops when the open connections end; "
		"check postgresql.password_file and postgresql.connection; a new user needs a "
		"restart"},
	[CASSANDRA] = {HEALTH_STORAGE,
		"new connections to Cassandra fail at every contact point, so this node could not "
		"restart; check cassandra.contact_points, cassandra.password_file and "
		"cassandra.tls_ca; new contact points need a restart"},
	[RABBITMQ] = {HEALTH_NODES,
		"new connections to RabbitMQ fail; check the bus settings, and reload"},
	[LDAP] = {HEALTH_LOGINS,
		"new connections to LDAP fail, so its users' logins and mail stop when the open "
		"ones end; check ldap.password_file and ldap.ca_file, and reload; a new "
		"ldap.bind_dn needs a restart"},
	[OIDC] = {HEALTH_LOGINS,
		"new connections to the OpenID provider fail; check the oidc settings, and reload"},
	[REDIS] = {HEALTH_FILTERS,
		"new connections to Redis fail; check redis.password_file, and reload"},
	[RSPAMD] = {HEALTH_FILTERS,
		"new connections to rspamd fail; check it and the rspamd settings"},
	[MILTERS] = {HEALTH_FILTERS,
		"new connections to a milter fail; check it and milter.servers"},
};

struct service_probes {
	struct probe {
		enum service service;
		struct storage *storage;
		struct bus *bus;
		struct periodic job;
	} items[SERVICE_COUNT];
};

/* Tries a new connection to the service. A database that is down altogether is skipped, because it
 * has a finding of its own. */
static struct error *connect_to(struct op *op, const struct probe *probe)
{
	struct storage *storage = probe->storage;
	switch (probe->service) {
	case POSTGRESQL:
		return storage_is_in_reach(storage) ? postgresql_probe(op, storage->engine) : NULL;
	case CASSANDRA:
		return storage_is_in_reach(storage) ? cql_cluster_probe(op, storage->cluster)
						    : NULL;
	case RABBITMQ:
		return event_bus_probe(op, probe->bus);
	case LDAP:
		return ldap_probe(op, &ldap_config.client);
	case OIDC:
		return oidc_probe(op);
	case REDIS:
		return redis_probe(op);
	case RSPAMD:
		return rspamd_probe(op);
	case MILTERS:
		return milters_probe(op);
	case SERVICE_COUNT:
		break;
	}
	return NULL;
}

static uint64_t usual_pause_ns(void)
{
	return INTERVALS_PER_PROBE * storage_probe_interval_ms * NS_PER_MS;
}

static struct error *probe_round(struct op *op, void *probe, uint64_t *ret_pause_ns)
{
	op->deadline_ns = clock_monotonic_ns() + TIMEOUT_NS;
	struct error *err = connect_to(op, probe);
	*ret_pause_ns = err ? MIN_OF(storage_probe_interval_ms * NS_PER_MS, AFTER_FAILURE_NS)
			    : usual_pause_ns();
	return err;
}

struct service_probes *service_probes_start(
	const struct config *config, struct storage *storage, struct bus *bus)
{
	const bool is_used[SERVICE_COUNT] = {[POSTGRESQL] = storage->postgresql != NULL,
		[CASSANDRA] = storage->cluster != NULL,
		[RABBITMQ] = *config_value(config, "bus.hosts"),
		[LDAP] = *config_value(config, "ldap.urls"),
		[OIDC] = *config_value(config, "oidc.issuer"),
		[REDIS] = *config_value(config, "redis.address"),
		[RSPAMD] = *config_value(config, "rspamd.url") ||
			   *config_value(config, "rspamd.learn_url"),
		[MILTERS] = *config_value(config, "milter.servers")};

	struct service_probes *probes = HEAP_NEW(struct service_probes);
	for (int i = 0; i < SERVICE_COUNT; i++) {
		struct probe *probe = &probes->items[i];
		*probe = (struct probe){(enum service)i, storage, bus};
		probe->job.failures = (struct health_signal){
			findings[i].concern, findings[i].problem, .threshold = 3};
		if (is_used[i])
			periodic_start(
				&probe->job, "service-probe", usual_pause_ns(), probe_round, probe);
	}
	return probes;
}

void service_probes_repeat(struct service_probes *probes)
{
	ldap_forget_refusal();
	for (int i = 0; i < SERVICE_COUNT; i++)
		periodic_wake(&probes->items[i].job);
}

void service_probes_stop(struct service_probes *probes)
{
	if (!probes)
		return;
	for (int i = 0; i < SERVICE_COUNT; i++)
		periodic_cancel(&probes->items[i].job);
	for (int i = 0; i < SERVICE_COUNT; i++)
		periodic_stop(&probes->items[i].job);
	free(probes);
}
