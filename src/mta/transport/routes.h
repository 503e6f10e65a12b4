#pragma once

/* Routes: how mail from some domains, or to some domains, leaves. */

#include "mta/transport/names.h"

/* The values are in the order of route_tls_names, route_protocol_names and route_family_names. */
enum route_tls {
	ROUTE_TLS_AUTO,
	ROUTE_TLS_NONE,
	ROUTE_TLS_OPPORTUNISTIC,
	ROUTE_TLS_STARTTLS,
	ROUTE_TLS_IMPLICIT,
};
enum route_protocol { ROUTE_SMTP, ROUTE_LMTP };
enum route_family { ROUTE_ANY_FAMILY, ROUTE_IPV4, ROUTE_IPV6 };

/* A relay or an MX host. */
struct mail_host {
	struct slice name; /* a host name or an IP address */
	uint16_t port;
	uint16_t preference;
};

/* Domains in lower-case ASCII; ".example.net" stands for its subdomains. Empty matches all. */
struct domain_patterns {
	struct slice *items;
	size_t count;
};

struct route {
	const char *name;
	struct domain_patterns senders, recipients;
	struct mail_host *relays; /* none: the recipient domain's MX hosts */
	size_t relay_count;
	enum route_tls tls;
	enum route_protocol protocol;
	const char *user, *password_file;
	/* With `oauth_url`, the password is the OAuth client secret. */
	const char *oauth_url, *oauth_client_id, *oauth_scope;
	bool allows_insecure_auth;
	union smtp_socket_address source_v4, source_v6;
	enum route_family family;
	const char *helo; /* NULL: the host name */
	/* The relay gets MAILER-DAEMON in this domain instead of the empty sender. May be NULL. */
	const char *bounce_domain;
	bool signs;
	bool is_for_rules; /* only a rule can select the route */
	bool is_inbound;   /* takes any client's mail for `recipients` to an inner server */
	uint64_t concurrency, mails_per_minute;
	size_t line; /* in the routes file */
};

struct routes {
	struct route *items; /* from the routes file */
	size_t count;
	struct route fallback;   /* from the settings */
	struct route old_server; /* has no relays if there is no old server */
};

/* Reads the settings and their files into the operation's arena. */
MUST_CHECK struct error *routes_load(
	struct op *op, struct routes *ret_routes, const char **ret_setting);

/* Parses a routes file. routes->fallback must be set already. No password file is read. */
MUST_CHECK struct error *routes_parse(struct op *op, struct slice text, struct routes *routes);

/* The first route that matches both domains. */
const struct route *routes_find(
	const struct routes *routes, struct slice sender_domain, struct slice recipient_domain);

/* The first inbound route that names the domain; NULL if there is none. */
const struct route *routes_find_inbound(const struct routes *routes, struct slice domain);
bool routes_have_inbound(const struct routes *routes);

/* The route with this name; NULL if there is none. */
const struct route *routes_named(const struct routes *routes, struct slice name);

bool route_allows_family(const struct route *route, int family);

/* For routes_file.c. Lists are separated by commas. */
MUST_CHECK struct error *route_set_relays(struct op *op, struct route *route, struct slice list);
MUST_CHECK struct error *route_set_sources(struct op *op, struct route *route, struct slice list);
MUST_CHECK struct error *route_set_bounce_domain(
	struct op *op, struct route *route, struct slice text);
MUST_CHECK struct error *route_check(struct op *op, const struct route *route);
