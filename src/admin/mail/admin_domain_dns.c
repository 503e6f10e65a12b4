/* The routes that list a domain's DNS records and compare them with DNS. */

#include "admin/mail/admin_domain_dns.h"

#include <assert.h>

#include "storage/cluster/nodes.h"
#include "admin/mail/admin_dkim.h"
#include "mail/store/store.h"
#include "net/certificate.h"
#include "net/net.h"
#include "users/directory/tenants/tenants.h"

/* These names are in the order of their enums. */
static const char *const purposes[] = {"mx", "spf", "dkim", "dmarc", NULL};
static const char *const statuses[] = {"ok", "missing", "different", "lookup_failed", NULL};

static const struct admin_field record_fields[] = {
	{"purpose", ADMIN_TEXT, "What the record is for", .choices = purposes},
	{"name", ADMIN_TEXT, "The record's name, without the final dot"},
	{"type", ADMIN_TEXT, "MX or TXT"},
	{"value", ADMIN_TEXT, "The record's data; the text of a TXT record is not split"},
	{"zone_line", ADMIN_TEXT, "The record in zone file syntax"},
	{"status", ADMIN_TEXT, "The result of the check", ADMIN_OPTIONAL, .choices = statuses},
	{"explanation", ADMIN_TEXT, "What the check found", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field reverse_fields[] = {
	{"name", ADMIN_TEXT, "The name that was looked up"},
	{"status", ADMIN_TEXT, "The result of the check", .choices = statuses},
	{"explanation", ADMIN_TEXT, "What the check found"},
	{0},
};
static const struct admin_field records_fields[] = {
	{"records", ADMIN_LIST, "The records to publish", .fields = record_fields},
	{"optional", ADMIN_TEXTS,
		"Records for mail programs, MTA-STS, TLS reports and HELO names, in zone file "
		"syntax"},
	{"reverse", ADMIN_OBJECT,
		"After a check, if the server sends without a relay: its PTR records",
		ADMIN_OPTIONAL, .fields = reverse_fields},
	{"tlsa", ADMIN_OBJECT,
		"After a check, if the server has TLSA records: whether they match its keys",
		ADMIN_OPTIONAL, .fields = reverse_fields},
	{"hosted", ADMIN_OBJECT,
		"After a check, if the MX records are right but the domain is marked as hosted "
		"elsewhere",
		ADMIN_OPTIONAL, .fields = reverse_fields},
	{"signs", ADMIN_BOOL, "Whether the domain has an active DKIM key"},
	{"matches", ADMIN_BOOL, "After a check: whether the status of each of the records is ok",
		ADMIN_OPTIONAL},
	{0},
};

/* ---- This node ---- */

/* Returns true for a private address (RFC 1918, RFC 6598, RFC 4193), which receiving servers never
 * see. */
static bool is_behind_nat(const struct ip_address *address)
{
	const uint8_t first = address->bytes[0], second = address->bytes[1];
	if (address->len == 16)
		return (first & 0xfe) == 0xfc;
	return first == 10 || (first == 172 && second >> 4 == 1) ||
	       (first == 192 && second == 168) || (first == 100 && second >> 6 == 1);
}

static struct mail_origin origin_of(const struct route *route, int family, struct slice host)
{
	struct mail_origin origin = {.helo = route->helo ? slice_from_cstr(route->helo) : host,
		.host = host,
		.lacks_v4 = family != AF_INET,
		.lacks_v6 = family != AF_INET6};
	struct ip_address source = {0};
	if (family == AF_INET && route->source_v4.any.sa_family == AF_INET)
		memcpy(source.bytes, &route->source_v4.v4.sin_addr, source.len = 4);
	else if (family == AF_INET6 && route->source_v6.any.sa_family == AF_INET6)
		memcpy(source.bytes, &route->source_v6.v6.sin6_addr, source.len = 16);

	if (source.len && is_behind_nat(&source))
		origin.host = origin.helo;
	else
		origin.address = source;
	return origin;
}

static void add_origins(struct arena *arena, const struct route *route, struct slice host,
	struct mail_origin **origins, size_t *count)
{
	const bool has_v4 = route_allows_family(route, AF_INET),
		   has_v6 = route_allows_family(route, AF_INET6);
	struct mail_origin v4 = origin_of(route, AF_INET, host);
	if (route->relay_count)
		return;
	/* A route without source addresses sends from the host's own addresses, of whichever
	 * families the host has. */
	const bool is_one = has_v4 && has_v6 && route->source_v4.any.sa_family == AF_UNSPEC;
	v4.lacks_v6 = !is_one;
	if (has_v4)
		*ARENA_PUSH(arena, *origins, *count) = v4;
	if (has_v6 && !is_one)
		*ARENA_PUSH(arena, *origins, *count) = origin_of(route, AF_INET6, host);
}

/* Returns true if the route may carry mail from the domain. A route that only rules can choose is
 * considered only if it names its senders. */
static bool takes_mail_from(const struct route *route, struct slice domain)
{
	struct route for_all = {.senders = route->senders};
	const struct routes alone = {&for_all, 1};
	return (!route->is_for_rules || route->senders.count) &&
	       routes_find(&alone, domain, domain) == &for_all;
}

static size_t served_chains(struct arena *arena, void *net, struct slice name,
	struct slice ret_chains[static SERVED_CHAINS_MAX])
{
	static_assert(SERVED_CHAINS_MAX == NET_KEY_TYPES_MAX, "one chain for each type of key");
	return net_served_chains(arena, net, name, ret_chains);
}

struct error *admin_domain_dns_describe(struct op *op, struct accounts *accounts,
	const struct routes *routes, struct net *net, struct domain_dns *dns)
{
	struct tenant tenant;
	TRY(tenant_terms_of(op, accounts, dns->domain, &tenant));
	const struct route *of_tenant =
		sending_is_enabled && tenant.route.len ? routes_named(routes, tenant.route) : NULL;

	struct mail_origin *origins = NULL;
	size_t count = 0;
	bool takes_all = !sending_is_enabled;
	for (size_t i = 0; i < routes->count && !takes_all; i++) {
		const struct route *route = &routes->items[i];
		if (!takes_mail_from(route, dns->domain))
			continue;
		add_origins(&op->arena, route, dns->host, &origins, &count);
		takes_all = !route->is_for_rules && !route->recipients.count;
	}
	if (!takes_all)
		add_origins(&op->arena, &routes->fallback, dns->host, &origins, &count);
	/* The tenant's route is added to the other routes, because those still carry the mail that
	 * was queued before the tenant got its route. */
	if (of_tenant)
		add_origins(&op->arena, of_tenant, dns->host, &origins, &count);

	dns->origins = origins;
	dns->origin_count = count;
	dns->served_chains = served_chains;
	dns->context = net;
	return NULL;
}

/* ---- Routes ---- */

static struct error *plan(struct admin_request *request, struct domain_dns *dns)
{
	struct op *op = &request->op;
	struct routes routes;
	const char *setting;
	TRY(domain_normalise(op, request->parts[2], &dns->domain));
	struct error *err = domain_normalise(op, slice_from_cstr(net_server_name()), &dns->host);
	if (err)
		return op_wrap(op, err, "server.name must be a host name");
	dns->mx_hosts = request->context->clients->mx_hosts;
	TRY(routes_load(op, &routes, &setting));
	TRY(admin_domain_dns_describe(
		op, request->context->accounts, &routes, request->context->net, dns));
	return domain_dns_plan(op, request->context->signer, dns);
}

static json_t *optional_json(struct admin_request *request, const struct domain_dns *dns)
{
	json_t *list = json_array();
	struct slice line;
	struct slice rest =
		domain_dns_optional_lines(&request->op.arena, dns, request->context->clients);
	while (slice_split(&rest, '\n', &line))
		json_array_append_new(list, admin_json_text(line));
	return list;
}

static void answer(struct admin_request *request, const struct domain_dns *dns, bool is_checked)
{
	json_t *list = json_array();
	bool matches = true;
	for (size_t i = 0; i < dns->count; i++) {
		const struct domain_record *record = &dns->records[i];
		json_array_append_new(list,
			json_pack("{s:s, s:o, s:s, s:o, s:o, s:s*, s:s*}", "purpose",
				purposes[record->purpose], "name", admin_json_text(record->name),
				"type", record->purpose == RECORD_MX ? "MX" : "TXT", "value",
				admin_json_text(record->value), "zone_line",
				admin_json_text(domain_record_line(&request->op.arena, record)),
				"status", is_checked ? statuses[record->status] : NULL,
				"explanation", record->explanation));
		matches = matches && record->status == RECORD_OK;
	}
	request->answer = json_pack("{s:o, s:o, s:b, s:o*}", "records", list, "optional",
		optional_json(request, dns), "signs", dns->has_active_key, "matches",
		is_checked ? json_boolean(matches) : NULL);
}

static struct error *list_records(struct admin_request *request)
{
	struct domain_dns dns = {0};
	TRY(plan(request, &dns));
	answer(request, &dns, false);
	return NULL;
}

static void add_result(
	struct admin_request *request, const char *field, struct domain_record record)
{
	json_object_set_new(request->answer, field,
		json_pack("{s:o, s:s, s:s}", "name", admin_json_text(record.name), "status",
			statuses[record.status], "explanation", record.explanation));
}

static struct error *add_nodes(struct admin_request *request, struct domain_dns *dns)
{
	struct op *op = &request->op;
	struct node_info *nodes;
	size_t count;
	TRY(node_list(op, mail_store_engine(request->context->store), &nodes, &count));
	struct slice *names = ARENA_ARRAY(&op->arena, struct slice, count + 1);
	for (size_t i = 0; i < count; i++)
		if (!domain_normalise(op, nodes[i].name, &names[dns->node_count]))
			dns->node_count++;
	dns->nodes = names;
	return NULL;
}

struct error *admin_domain_may_be_elsewhere(
	struct admin_request *request, struct slice domain, const char **ret_reason)
{
	struct domain_dns dns = {.domain = domain,
		.host = slice_from_cstr(net_server_name()),
		.mx_hosts = request->context->clients->mx_hosts,
		.records = {{.purpose = RECORD_MX, .name = domain}},
		.count = 1};
	TRY(add_nodes(request, &dns));
	domain_dns_check(&request->op, request->context->resolver, &dns);
	const enum record_status status = dns.records[0].status;
	/* Without an MX record, mail goes to the domain's own address (RFC 5321 5.1). */
	enum record_status address = RECORD_MISSING;
	if (status == RECORD_MISSING)
		TRY(host_names_check(
			&request->op, request->context->resolver, &domain, 1, 1, &address));
	*ret_reason = status == RECORD_OK || (status == RECORD_MISSING && address == RECORD_MISSING)
			      ? NULL
			      : dns.records[0].explanation;
	return NULL;
}

struct error *admin_domain_dns_check(struct admin_request *request, struct domain_dns *ret_dns)
{
	*ret_dns = (struct domain_dns){0};
	TRY(plan(request, ret_dns));
	TRY(add_nodes(request, ret_dns));
	ret_dns->is_for_customer = request->caller.domains.len != 0;
	domain_dns_check(&request->op, request->context->resolver, ret_dns);
	return NULL;
}

static struct error *check_records(struct admin_request *request)
{
	struct op *op = &request->op;
	struct domain_dns dns;
	TRY(admin_domain_dns_check(request, &dns));
	answer(request, &dns, true);
	if (dns.origin_count)
		add_result(request, "reverse",
			domain_dns_check_reverse(op, request->context->resolver, &dns));
	const struct domain_record tlsa =
		domain_dns_check_tlsa(op, request->context->resolver, &dns);
	if (tlsa.status != RECORD_MISSING)
		add_result(request, "tlsa", tlsa);

	bool is_elsewhere;
	TRY(domain_is_elsewhere(op, request->context->accounts, dns.domain, &is_elsewhere));
	if (is_elsewhere && dns.records[0].status == RECORD_OK)
		add_result(request, "hosted",
			(struct domain_record){.name = dns.domain,
				.status = RECORD_DIFFERENT,
				.explanation = arena_printf(&op->arena,
					"the MX records lead here, but the domain is marked as "
					"hosted elsewhere, so its users cannot send; the provider "
					"ends that with `holdfastctl domain hosted " SLICE_FMT
					" here`",
					SLICE_ARG(dns.domain))});
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/domains/{domain}/dns", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_records, "Lists the DNS records that a domain should publish", NULL, NULL, records_fields},
	{"GET", "v1/domains/{domain}/dns/check", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, check_records, "Compares those records with DNS", NULL, NULL, records_fields, .waits_for_dns = true},
};
/* clang-format on */
const struct admin_routes admin_domain_dns_routes = ADMIN_ROUTES(routes);
