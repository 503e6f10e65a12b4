/* The routes that list a domain's DNS records and compare them with DNS. */

#include "storage/cluster/nodes.h"
#include "admin/mail/admin_dkim.h"
#include "mail/store/store.h"
#include "mta/mailauth/domain_dns.h"
#include "mta/transport/settings.h"
#include "net/net.h"

/* In the order of their enums. */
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
	{"name", ADMIN_TEXT, "The server's name"},
	{"status", ADMIN_TEXT, "The result of the check", .choices = statuses},
	{"explanation", ADMIN_TEXT, "What the check found"},
	{0},
};
static const struct admin_field records_fields[] = {
	{"records", ADMIN_LIST, "The records to publish", .fields = record_fields},
	{"optional", ADMIN_TEXTS,
		"Records for mail programs, MTA-STS and TLS reports, in zone file syntax"},
	{"reverse", ADMIN_OBJECT,
		"After a check, if the server sends without a relay: its PTR records",
		ADMIN_OPTIONAL, .fields = reverse_fields},
	{"signs", ADMIN_BOOL, "Whether the domain has an active DKIM key"},
	{"matches", ADMIN_BOOL, "After a check: whether the status of each of the records is ok",
		ADMIN_OPTIONAL},
	{0},
};

static struct error *plan(struct admin_request *request, struct domain_dns *dns)
{
	struct op *op = &request->op;
	TRY(domain_normalise(op, request->parts[2], &dns->domain));
	struct error *err = domain_normalise(op, slice_from_cstr(net_server_name()), &dns->host);
	if (err)
		return op_wrap(op, err, "server.name must be a host name");
	dns->mx_hosts = request->context->clients->mx_hosts;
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

static struct error *check_records(struct admin_request *request)
{
	struct op *op = &request->op;
	struct domain_dns dns = {0};
	struct node_info *nodes;
	size_t count;
	TRY(plan(request, &dns));
	TRY(node_list(op, mail_store_engine(request->context->store), &nodes, &count));
	struct slice *names = ARENA_ARRAY(&op->arena, struct slice, count + 1);
	for (size_t i = 0; i < count; i++)
		if (!domain_normalise(op, nodes[i].name, &names[dns.node_count]))
			dns.node_count++;
	dns.nodes = names;
	domain_dns_check(op, request->context->resolver, &dns);
	answer(request, &dns, true);
	if (!sending_is_enabled || transport_config.relay)
		return NULL;
	struct domain_record ptr = domain_dns_check_reverse(op, request->context->resolver, &dns);
	json_object_set_new(request->answer, "reverse",
		json_pack("{s:o, s:s, s:s}", "name", admin_json_text(ptr.name), "status",
			statuses[ptr.status], "explanation", ptr.explanation));
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/domains/{domain}/dns", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_records, "Lists the DNS records that a domain should publish", NULL, NULL, records_fields},
	{"GET", "v1/domains/{domain}/dns/check", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, check_records, "Compares those records with DNS", NULL, NULL, records_fields, .waits_for_dns = true},
};
/* clang-format on */
const struct admin_routes admin_domain_dns_routes = ADMIN_ROUTES(routes);
