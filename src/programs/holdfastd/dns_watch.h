#pragma once

/* Checks the DNS records of every domain now and then (health.dns_interval). A record that this
 * node once found right, and that no longer is, is a health finding. So is any TLSA record that
 * does not match the server's key. The check also activates the keys of a DKIM rotation. */

#include "mta/mailauth/domain_dns.h"
#include "programs/runtime/data_directory.h"

struct accounts;
struct dns_watch;
struct net;

struct dns_watch_options {
	const struct data_directory *data;
	struct engine *engine;
	struct accounts *accounts;
	struct resolver *resolver;
	struct dkim_signer *signer;
	struct net *net;
	const char *host, *mx_hosts;
};

/* NULL if the check is off. Borrows what the options point to. */
struct dns_watch *dns_watch_start(const struct dns_watch_options *options);
void dns_watch_stop(struct dns_watch *watch);
