#pragma once

/* The routes for a domain's DKIM keys, its DNS records and its diagnosis. */

#include "admin/admin_private.h"

extern const struct admin_routes admin_dkim_routes;
extern const struct admin_routes admin_domain_dns_routes;
extern const struct admin_routes admin_diagnosis_routes;
