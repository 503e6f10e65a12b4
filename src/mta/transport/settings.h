#pragma once

/* The values of the outbound.* settings that belong to the SMTP client. */

#include "base/macros.h"

struct transport_config {
	const char *relay, *relay_user, *relay_bounce_domain, *relay_password_file;
	const char *relay_oauth_url, *relay_oauth_client_id, *relay_oauth_scope;
	int relay_tls; /* enum route_tls */
	bool relay_insecure_auth;
	const char *routes_file;
	const char *source_address;
	int address_family; /* enum route_family */
	const char *ca_file;
	bool uses_dane, uses_sts, sts_allows_private;
	const char *old_host;
	int old_protocol; /* enum route_protocol */
	int old_tls;      /* enum route_tls */
	uint64_t mx_port, sts_port;
	uint64_t connect_timeout_ms, command_timeout_ms, data_timeout_ms, idle_timeout_ms;
};

extern struct transport_config transport_config;

extern const char *const route_tls_names[];
extern const char *const route_family_names[];
extern const char *const route_protocol_names[];
