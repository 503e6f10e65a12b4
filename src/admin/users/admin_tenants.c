/* The routes for tenants: their domains, limits, suspension, use and problems. */

#include "admin/users/admin_user_tokens.h"
#include "events/consumer/usage.h"
#include "mta/limits/counter.h"
#include "mta/local/deliver.h"
#include "mta/queue/manage.h"
#include "net/certificate.h"
#include "users/directory/tenants.h"
#include "base/parallel.h"

#define NAME(request) ((request)->parts[2])
#define LIMIT_MAX 1000000000
#define USERS_PAGE 1000

static const struct admin_field tenant_fields[] = {
	{"name", ADMIN_TEXT, "The tenant's name"},
	{"domains", ADMIN_TEXTS, "Its domains"},
	{"suspended", ADMIN_BOOL, "Whether its logins and its sending are stopped"},
	{"users", ADMIN_NUMBER, "Its users, including disabled ones"},
	{"max_users", ADMIN_NUMBER, "The limit of users; 0 means unlimited"},
	{"bytes", ADMIN_NUMBER, "The size of its mail; null without usage.count", ADMIN_NULLABLE},
	{"sent_today", ADMIN_NUMBER, "Its outside recipients since midnight UTC"},
	{"daily_recipients", ADMIN_NUMBER, "The limit of those; 0 means unlimited"},
	{"problems", ADMIN_TEXTS, "What this node finds wrong with the tenant"},
	{0},
};
static const struct admin_field tenants_fields[] = {
	{"tenants", ADMIN_LIST, "Sorted by name", .fields = tenant_fields}, {0}};
static const struct admin_field list_query[] = {
	{"contains", ADMIN_TEXT, "Only names that contain this text", ADMIN_OPTIONAL, 1, 64}, {0}};
static const struct admin_field new_tenant_fields[] = {
	{"name", ADMIN_TEXT, "The tenant's name", 0, 1, 64},
	{"domains", ADMIN_TEXTS, "Domains for it; missing ones are added", ADMIN_NOT_EMPTY, 1, 255},
	{"elsewhere", ADMIN_BOOL, "Marks these domains as hosted elsewhere", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field limit_fields[] = {
	{"max_users", ADMIN_NUMBER, "Users; 0 means unlimited", ADMIN_OPTIONAL, 0, LIMIT_MAX},
	{"daily_recipients", ADMIN_NUMBER, "Outside recipients a day; 0 means unlimited",
		ADMIN_OPTIONAL, 0, LIMIT_MAX},
	{0},
};

/* ---- Showing ---- */

struct shown {
	const struct admin_context *context;
	struct slice name;
	struct tenant row;
	uint64_t users, bytes, sent;
};

static json_t *problems_json(struct admin_request *request, const struct shown *tenant,
	struct certificate_problems certificates)
{
	struct op *op = &request->op;
	json_t *list = json_array();
	for (size_t i = 0; i < certificates.count; i++)
		if (domain_set_has(tenant->row.domains, certificates.items[i].domain))
			json_array_append_new(
				list, admin_json_text(slice_from_cstr(certificates.items[i].text)));
	for (struct slice rest = tenant->row.domains, domain; domain_set_next(&rest, &domain);) {
		const struct slice text =
			tenant_dns_problem(op, request->context->accounts, domain);
		if (text.len)
			json_array_append_new(list, admin_json_text(text));
	}

	const char *logins =
		sent_counter_finding(&op->arena, request->context->delivery->sent, tenant->name);
	if (logins)
		json_array_append_new(list, admin_json_text(slice_from_cstr(logins)));
	if (tenant->row.daily_recipients && tenant->sent >= tenant->row.daily_recipients)
		json_array_append_new(
			list, json_string("the daily limit of outside recipients is reached"));
	return list;
}

static json_t *tenant_json(const struct shown *tenant, json_t *problems)
{
	json_t *domains = json_array();
	for (struct slice rest = tenant->row.domains, domain; domain_set_next(&rest, &domain);)
		json_array_append_new(domains, admin_json_text(domain));
	return json_pack("{s:o, s:o, s:b, s:I, s:I, s:o, s:I, s:I, s:o}", "name",
		admin_json_text(tenant->name), "domains", domains, "suspended",
		tenant->row.is_suspended, "users", (json_int_t)tenant->users, "max_users",
		(json_int_t)tenant->row.max_users, "bytes",
		usage_is_wanted() ? json_integer((json_int_t)tenant->bytes) : json_null(),
		"sent_today", (json_int_t)tenant->sent, "daily_recipients",
		(json_int_t)tenant->row.daily_recipients, "problems", problems);
}

static struct error *read_use(struct op *op, void *tenants, size_t index)
{
	struct shown *tenant = (struct shown *)tenants + index;
	const struct admin_context *context = tenant->context;
	for (struct slice rest = tenant->row.domains, domain; domain_set_next(&rest, &domain);) {
		struct usage_total total;
		TRY(usage_of_domain(op, context->store, domain, &total));
		tenant->bytes += total.bytes;
	}
	return sent_counter_read_tenant(op, context->delivery->sent, tenant->row.id, &tenant->sent);
}

/* Appends those of the tenants that exist to the list. */
static struct error *describe(
	struct admin_request *request, const struct slice *names, size_t count, json_t *list)
{
	struct op *op = &request->op;
	struct shown *tenants = ARENA_ARRAY(&op->arena, struct shown, count + 1);
	struct slice *sets = ARENA_ARRAY(&op->arena, struct slice, count + 1);
	uint64_t *users = ARENA_ARRAY(&op->arena, uint64_t, count + 1);
	size_t found = 0;
	for (size_t i = 0; i < count; i++) {
		struct error *err =
			tenant_get(op, request->context->accounts, names[i], &tenants[found].row);
		if (err && err->kind == ERR_NOT_FOUND)
			continue;
		TRY(err);
		sets[found] = tenants[found].row.domains;
		tenants[found].context = request->context;
		tenants[found++].name = names[i];
	}
	TRY(tenant_count_users(op, request->context->accounts, sets, found, users));
	TRY(parallel_each(op, found, read_use, tenants));

	const struct certificate_problems certificates =
		net_certificate_problems(op, request->context->net);
	for (size_t i = 0; i < found; i++) {
		tenants[i].users = users[i];
		json_array_append_new(
			list, tenant_json(&tenants[i],
				      problems_json(request, &tenants[i], certificates)));
	}
	return NULL;
}

static struct error *list_tenants(struct admin_request *request)
{
	struct admin_page page = admin_page_begin(request);
	struct list_part part = admin_list_part(request, &page);
	struct slice *names = &request->caller.tenant;
	size_t count = 1;
	struct error *err = names->len ? NULL
				       : tenant_list(&request->op, request->context->accounts,
						 &part, &names, &count);
	if (!err)
		err = describe(request, names, count, page.items);
	page.has_more = part.has_more;
	page.last = part.last;
	admin_page_end(request, &page, "tenants");
	return err;
}

static struct error *get_tenant(struct admin_request *request)
{
	if (request->caller.tenant.len && !slice_equal(request->caller.tenant, NAME(request)))
		return op_fail(&request->op, ERR_DENIED, "this token is restricted to one tenant");
	json_auto_t *list = json_array();
	TRY(describe(request, &NAME(request), 1, list));
	request->answer = json_incref(json_array_get(list, 0));
	return request->answer ? NULL
			       : op_fail(&request->op, ERR_NOT_FOUND, "no tenant " SLICE_FMT,
					 SLICE_ARG(NAME(request)));
}

/* ---- Suspension ---- */

static struct error *end_sessions(struct admin_request *request, struct slice domains)
{
	struct list_part part = {.domains = domains, .limit = USERS_PAGE};
	do {
		struct user_info *users;
		size_t count;
		part.after = part.last;
		TRY(user_list(&request->op, request->context->accounts, &part, &users, &count));
		for (size_t i = 0; i < count; i++)
			TRY(admin_end_sessions(request, users[i].account));
	} while (part.has_more);
	return NULL;
}

/* After these domains have come under a suspension, or out of one. */
static struct error *follow_suspension(
	struct admin_request *request, struct uuid tenant, struct slice domains, bool is_suspended)
{
	struct op *op = &request->op;
	struct error *err = is_suspended ? end_sessions(request, domains) : NULL;
	if (!err)
		err = queue_reconsider(op, request->context->queue, tenant, domains);
	if (!err)
		return NULL;
	return op_fail(op, ERR_UNCERTAIN,
		"the tenant is changed; repeat the request for its sessions and queued mail: %s",
		error_chain(&op->arena, err));
}

static struct error *set_suspended(struct admin_request *request)
{
	const bool is_suspended = slice_equal(request->parts[3], SLICE("suspend"));
	struct accounts *accounts = request->context->accounts;
	struct tenant tenant;
	TRY(tenant_get(&request->op, accounts, NAME(request), &tenant));
	TRY(tenant_set_terms(&request->op, accounts, NAME(request),
		(struct tenant_terms){.is_suspended = &is_suspended}));
	return follow_suspension(request, tenant.id, tenant.domains, is_suspended);
}

/* ---- Changing ---- */

/* Normalises the request's domains into a set, so that a bad one is found before any change. */
static struct error *check_domains(
	struct admin_request *request, struct slice tenant, struct buf *set)
{
	struct op *op = &request->op;
	const json_t *given = json_object_get(request->body, "domains");
	for (size_t i = 0; i < json_array_size(given); i++) {
		struct slice name, owner;
		TRY(domain_normalise(
			op, slice_from_cstr(json_string_value(json_array_get(given, i))), &name));
		if (domain_set_has(buf_as_slice(set), name))
			continue;
		TRY(tenant_of(op, request->context->accounts, name, &owner));
		if (owner.len && !slice_equal(owner, tenant))
			return op_fail(op, ERR_EXISTS,
				SLICE_FMT " belongs to the tenant " SLICE_FMT "; release it first",
				SLICE_ARG(name), SLICE_ARG(owner));
		buf_printf(set, " " SLICE_FMT, SLICE_ARG(name));
	}
	return NULL;
}

static struct error *give_domain(
	struct admin_request *request, struct slice tenant, struct slice domain)
{
	struct accounts *accounts = request->context->accounts;
	const bool is_elsewhere = json_is_true(json_object_get(request->body, "elsewhere"));
	struct error *err =
		admin_add_domain(request, domain, is_elsewhere, &(struct domain_info){0});
	if (err && err->kind != ERR_EXISTS)
		return err;
	if (err && is_elsewhere)
		TRY(domain_set_elsewhere(&request->op, accounts, domain, true));
	return tenant_add_domain(&request->op, accounts, tenant, domain);
}

static struct error *post_tenant(struct admin_request *request)
{
	struct op *op = &request->op;
	const struct slice name = admin_text_field(request, "name");
	struct buf domains = buf_in(&op->arena);
	struct tenant before = {0};
	TRY(check_domains(request, name, &domains));

	struct error *err = tenant_read(op, request->context->accounts, name, &before);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	/* Tokens of the name's previous owner may have survived its removal. */
	if (err && before.revision)
		TRY(admin_revoke_tokens(request, SLICE_NONE, name));
	TRY(tenant_create(op, request->context->accounts, name));

	for (struct slice rest = buf_as_slice(&domains), domain; domain_set_next(&rest, &domain);)
		TRY(give_domain(request, name, domain));
	admin_made(request, "/v1/tenants/", name);
	return !err && before.is_suspended
		       ? follow_suspension(request, before.id, buf_as_slice(&domains), true)
		       : NULL;
}

static struct error *release_domain(struct admin_request *request)
{
	struct op *op = &request->op;
	struct tenant tenant;
	struct slice domain;
	TRY(domain_normalise(op, request->parts[4], &domain));
	TRY(tenant_get(op, request->context->accounts, NAME(request), &tenant));
	TRY(domain_may_leave_tenant(op, request->context->accounts, domain));
	/* The tokens go first, because a repeated request no longer finds the domain. */
	if (domain_set_has(tenant.domains, domain))
		TRY(admin_revoke_tokens(request, domain, SLICE_NONE));
	return tenant_release_domain(op, request->context->accounts, NAME(request), domain);
}

static struct error *delete_tenant(struct admin_request *request)
{
	TRY(tenant_delete(&request->op, request->context->accounts, NAME(request)));
	return admin_revoke_tokens(request, SLICE_NONE, NAME(request));
}

static struct error *put_limits(struct admin_request *request)
{
	const uint64_t users = admin_number_field(request, "max_users");
	const uint64_t recipients = admin_number_field(request, "daily_recipients");
	const struct tenant_terms terms = {
		json_object_get(request->body, "max_users") ? &users : NULL,
		json_object_get(request->body, "daily_recipients") ? &recipients : NULL};
	return tenant_set_terms(&request->op, request->context->accounts, NAME(request), terms);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/tenants", ADMIN_READ, ADMIN_TENANT, 200, list_tenants, "Lists the tenants with their use and their problems", list_query, NULL, tenants_fields, NULL, true},
	{"POST", "v1/tenants", ADMIN_ADMIN, ADMIN_SERVER, 204, post_tenant, "Adds a tenant, or gives further domains to one", NULL, new_tenant_fields},
	{"GET", "v1/tenants/{tenant}", ADMIN_READ, ADMIN_TENANT, 200, get_tenant, "Shows a tenant", NULL, NULL, tenant_fields},
	{"DELETE", "v1/tenants/{tenant}", ADMIN_ADMIN, ADMIN_SERVER, 204, delete_tenant, "Removes a tenant that has no domains, and its tokens"},
	{"DELETE", "v1/tenants/{tenant}/domains/{domain}", ADMIN_ADMIN, ADMIN_SERVER, 204, release_domain, "Gives a domain back to the operator, and revokes the domain's tokens"},
	{"PUT", "v1/tenants/{tenant}/limits", ADMIN_ADMIN, ADMIN_SERVER, 204, put_limits, "Changes the given limits of a tenant", NULL, limit_fields},
	{"POST", "v1/tenants/{tenant}/suspend", ADMIN_ADMIN, ADMIN_SERVER, 204, set_suspended, "Stops a tenant's logins and holds its outgoing mail"},
	{"POST", "v1/tenants/{tenant}/resume", ADMIN_ADMIN, ADMIN_SERVER, 204, set_suspended, "Ends a suspension, and sends the mail that it has held"},
};
/* clang-format on */
const struct admin_routes admin_tenant_routes = ADMIN_ROUTES(routes);
