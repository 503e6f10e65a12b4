/* Builds the routes from the settings, and chooses one for a mail. */

#include "mta/transport/routes.h"

#include "base/host.h"
#include "base/secret_file.h"
#include "base/text_file.h"
#include "mta/transport/settings.h"
#include "mta/transport/transport.h"

#define RELAYS_MAX 10
#define ROUTES_FILE_MAX MIB(1)

static bool parse_relay(struct arena *arena, struct slice text, struct mail_host *ret_host)
{
	struct host_port parts;
	if (!host_port_parse(text, &parts) || !parts.port)
		return false;
	ret_host->port = parts.port;
	if (!parts.has_brackets)
		return name_to_ascii(arena, parts.host, &ret_host->name);
	union smtp_socket_address address;
	ret_host->name = arena_dup(arena, parts.host);
	return ip_parse(ret_host->name, &address);
}

struct error *route_set_relays(struct op *op, struct route *route, struct slice list)
{
	route->relays = ARENA_ARRAY(&op->arena, struct mail_host, RELAYS_MAX);
	route->relay_count = 0;
	struct slice entry;
	while (slice_split(&list, ',', &entry)) {
		entry = slice_trim(entry);
		if (route->relay_count == RELAYS_MAX)
			return op_fail(op, ERR_INVALID, "more than %d relays", RELAYS_MAX);
		if (!parse_relay(&op->arena, entry, &route->relays[route->relay_count++]))
			return op_fail(op, ERR_INVALID,
				"\"" SLICE_FMT "\" must be HOST:PORT or [ADDRESS]:PORT",
				SLICE_ARG(entry));
	}
	return NULL;
}

struct error *route_set_sources(struct op *op, struct route *route, struct slice list)
{
	route->source_v4.any.sa_family = route->source_v6.any.sa_family = AF_UNSPEC;
	struct slice entry;
	while (slice_split(&list, ',', &entry)) {
		union smtp_socket_address address;
		entry = slice_trim(entry);
		if (!ip_parse(entry, &address))
			return op_fail(op, ERR_INVALID, "\"" SLICE_FMT "\" must be an IP address",
				SLICE_ARG(entry));
		union smtp_socket_address *source =
			address.any.sa_family == AF_INET ? &route->source_v4 : &route->source_v6;
		if (source->any.sa_family != AF_UNSPEC)
			return op_fail(op, ERR_INVALID, "give at most one address of each family");
		*source = address;
	}
	return NULL;
}

bool route_allows_family(const struct route *route, int family)
{
	bool has_v4 = route->source_v4.any.sa_family != AF_UNSPEC;
	bool has_v6 = route->source_v6.any.sa_family != AF_UNSPEC;
	if (family == AF_INET)
		return route->family != ROUTE_IPV6 && (has_v4 || !has_v6);
	return route->family != ROUTE_IPV4 && (has_v6 || !has_v4);
}

static struct error *check_family(struct op *op, const struct route *route)
{
	if (!route_allows_family(route, AF_INET) && !route_allows_family(route, AF_INET6))
		return op_fail(op, ERR_INVALID, "the source address is not of the address family");
	return NULL;
}

struct error *route_check(struct op *op, const struct route *route)
{
	const char *fault = NULL;
	bool is_unverified = route->tls == ROUTE_TLS_NONE || route->tls == ROUTE_TLS_OPPORTUNISTIC;
	if (!route->user != !route->password_file)
		fault = "a user and a password file must be given together";
	else if (route->user && !route->relay_count)
		fault = "a user requires a relay";
	else if (!route->oauth_url != !route->oauth_client_id ||
		 (route->oauth_url ? !route->user : route->oauth_scope != NULL))
		fault = "OAuth requires a URL, a client id, a user and a password file with the "
			"client secret";
	else if (route->oauth_url &&
		 !slice_starts_with(slice_from_cstr(route->oauth_url), SLICE("https://")))
		fault = "the OAuth URL must begin with https://";
	else if (route->tls == ROUTE_TLS_IMPLICIT && !route->relay_count)
		fault = "implicit TLS requires a relay";
	else if (route->user && is_unverified && !route->allows_insecure_auth)
		fault = "the password would be sent without verified TLS; use starttls or "
			"implicit, "
			"or allow insecure_auth";
	return fault ? op_fail(op, ERR_INVALID, "%s", fault) : check_family(op, route);
}

static struct error *check_password(struct op *op, struct route *route)
{
	const char *password;
	return route->password_file ? secret_file_read(op, route->password_file, &password) : NULL;
}

static struct error *load_fallback(struct op *op, struct route *route, const char **ret_setting)
{
	const struct transport_config *config = &transport_config;
	*route = (struct route){
		.name = "default",
		.tls = config->relay ? (enum route_tls)config->relay_tls : ROUTE_TLS_AUTO,
		.user = config->relay_user,
		.password_file = config->relay_password_file,
		.oauth_url = config->relay_oauth_url,
		.oauth_client_id = config->relay_oauth_client_id,
		.oauth_scope = config->relay_oauth_scope,
		.allows_insecure_auth = config->relay_insecure_auth,
		.family = (enum route_family)config->address_family,
		.signs = true,
	};
	*ret_setting = "outbound.relay";
	TRY(route_set_relays(op, route, slice_from_cstr(config->relay)));
	*ret_setting = "outbound.source_address";
	TRY(route_set_sources(op, route, slice_from_cstr(config->source_address)));
	TRY(check_family(op, route));
	*ret_setting = "outbound.relay_bounce_domain";
	if (config->relay_bounce_domain)
		TRY(route_set_bounce_domain(
			op, route, slice_from_cstr(config->relay_bounce_domain)));
	*ret_setting = "outbound.relay_user";
	TRY(route_check(op, route));
	*ret_setting = "outbound.relay_password_file";
	return check_password(op, route);
}

static struct error *load_old_server(struct op *op, struct route *route, const char **ret_setting)
{
	*route = (struct route){.name = OLD_SERVER_ROUTE,
		.tls = (enum route_tls)transport_config.old_tls,
		.protocol = (enum route_protocol)transport_config.old_protocol};
	*ret_setting = "move.mail_host";
	return route_set_relays(op, route, slice_from_cstr(transport_config.old_host));
}

static struct error *load_text(struct op *op, struct slice text, struct routes *routes)
{
	TRY(routes_parse(op, text, routes));
	for (size_t i = 0; i < routes->count; i++) {
		struct error *err = check_password(op, &routes->items[i]);
		if (err)
			return op_wrap(op, err, "line %zu", routes->items[i].line);
	}
	return NULL;
}

static struct error *load_file(struct op *op, const char *path, struct routes *routes)
{
	struct slice text;
	TRY(text_file_read(op, path, ROUTES_FILE_MAX, &text));
	struct error *err = load_text(op, text, routes);
	return err ? op_wrap(op, err, "%s", path) : NULL;
}

struct error *routes_load(struct op *op, struct routes *ret_routes, const char **ret_setting)
{
	*ret_routes = (struct routes){0};
	struct error *err = load_fallback(op, &ret_routes->fallback, ret_setting);
	if (!err)
		err = load_old_server(op, &ret_routes->old_server, ret_setting);
	const char *path = transport_config.routes_file;
	if (!err && path) {
		*ret_setting = "outbound.routes_file";
		err = load_file(op, path, ret_routes);
	}
	if (err)
		return op_fail(
			op, ERR_INVALID, "%s: %s", *ret_setting, error_chain(&op->arena, err));
	return NULL;
}

static bool matches(const struct domain_patterns *patterns, struct slice domain)
{
	for (size_t i = 0; i < patterns->count; i++) {
		struct slice pattern = patterns->items[i];
		if (AT(pattern, 0) == '.' ? slice_ends_with(domain, pattern)
					  : slice_equal(domain, pattern))
			return true;
	}
	return !patterns->count;
}

const struct route *routes_find(
	const struct routes *routes, struct slice sender_domain, struct slice recipient_domain)
{
	for (size_t i = 0; i < routes->count; i++)
		if (!routes->items[i].is_for_rules &&
			matches(&routes->items[i].senders, sender_domain) &&
			matches(&routes->items[i].recipients, recipient_domain))
			return &routes->items[i];
	return &routes->fallback;
}

const struct route *routes_find_inbound(const struct routes *routes, struct slice domain)
{
	for (size_t i = 0; i < routes->count; i++)
		if (routes->items[i].is_inbound && matches(&routes->items[i].recipients, domain))
			return &routes->items[i];
	return NULL;
}

bool routes_have_inbound(const struct routes *routes)
{
	for (size_t i = 0; i < routes->count; i++)
		if (routes->items[i].is_inbound)
			return true;
	return false;
}

const struct route *routes_named(const struct routes *routes, struct slice name)
{
	for (size_t i = 0; i < routes->count; i++)
		if (slice_equal(name, slice_from_cstr(routes->items[i].name)))
			return &routes->items[i];
	if (routes->old_server.relay_count && slice_equal(name, SLICE(OLD_SERVER_ROUTE)))
		return &routes->old_server;
	return slice_equal(name, slice_from_cstr(routes->fallback.name)) ? &routes->fallback : NULL;
}
