#pragma once

/* The validating resolver, on libunbound. */

#include "base/setting.h"
#include "wire/dns/dns.h"

extern const struct setting dns_settings[];

/* Checks the settings and the trust anchor. *ret_setting names the one at fault. */
MUST_CHECK struct error *resolver_check(struct op *op, const char **ret_setting);

/* Uses the dns.* settings. It sends nothing before the first lookup. */
MUST_CHECK struct error *resolver_open(struct op *op, struct resolver **ret_resolver);

/* For the addresses of hosts that the operator names, which may be private. It resolves as other
 * programs do, or by /etc/hosts and dns.resolvers if that is set, and validates nothing. */
MUST_CHECK struct error *resolver_open_for_hosts(struct op *op, struct resolver **ret_resolver);

/* Checks in the background that answers can be validated, so that health reports it before a lookup
 * fails. */
void resolver_probe(struct resolver *resolver);

/* Asks the upstream resolvers whether they remove the signatures that validation requires. */
MUST_CHECK struct error *resolver_strips_dnssec(struct op *op, bool *ret_strips);

/* Makes lookups in progress, and later ones, fail at once with ERR_CANCELLED. */
void resolver_cancel(struct resolver *resolver);

/* No lookup may be in progress. `resolver` may be NULL. */
void resolver_close(struct resolver *resolver);
