#pragma once

/* Probes the content store and the search services in the background, so that health reports an
 * outage on an idle node too, and never has to wait for a store. */

#include <stdbool.h>
#include <stdint.h>

struct arena;
struct storage;
struct storage_monitor;

/* health.probe_interval */
extern uint64_t storage_probe_interval_ms;
extern const char *mail_probe_address;
extern uint64_t mail_probe_interval_ms;
extern uint64_t health_notify_after_ms;
extern uint64_t health_dns_interval_ms;
extern const char *health_ping_url;
extern bool health_pings_despite_warnings;

struct storage_monitor *storage_monitor_start(struct storage *storage);

/* Waits for the probes that are under way. NULL is allowed. */
void storage_monitor_stop(struct storage_monitor *monitor);

/* The finding if the database cannot be read or written, or NULL. Every job fails with it, so it is
 * then the only one worth reporting. */
const char *storage_find_outage(struct arena *arena, const struct storage *storage);
