/* The routes for tenants: their domains, administrators, limits, suspension, use and problems. A
 * change such as a transfer or a suspension takes several steps, on the records, tokens, sessions
 * and queued mail. The steps are ordered so that repeating an interrupted request completes it.
 * Giving a tenant a domain that the operator uses requires "take_over". */

#include "admin/mail/admin_domain_dns.h"
#include "admin/users/admin_user_tokens.h"
#include "events/consumer/usage.h"
#include "mta/limits/counter.h"
#include "mta/local/deliver.h"
#include "mta/queue/manage.h"
#include "net/certificate.h"
#include "users/directory/ldap/ldap_search.h"
#include "users/directory/tenants/tenants.h"
#include "base/parallel.h"
#include "admin/users/admin_lifecycle.h"
#include "jobs/lifecycle/tenant.h"
#include "mta/transport/routes.h"
#include "users/directory/accounts.h"
#include "users/directory/quota/quota_policy.h"
#include "users/directory/addresses/rewriting.h"
#include "users/directory/addresses/targets.h"
#include "net/net.h"
#include "storage/schema/feature_level.h"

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
	{"quota_cap", ADMIN_OBJECT, "The highest quota that it may grant; 0 means no cap",
		.fields = admin_quota_fields},
	{"route", ADMIN_TEXT,
		"The route of its mail to other servers; null if the routes file decides",
		ADMIN_NULLABLE},
	{"administrators", ADMIN_TEXTS, "Its users who may sign in to the console"},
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
	{"elsewhere", ADMIN_BOOL, "Marks those that are new to the tenant as hosted elsewhere",
		ADMIN_OPTIONAL},
	{"take_over", ADMIN_BOOL,
		"Allows the server's name, the domain of server.operator, and domains that have "
		"users, aliases, patterns or a domain alias",
		ADMIN_OPTIONAL},
	{"keep_access", ADMIN_BOOL,
		"Does not lock down the users of a domain that another tenant has released",
		ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field limit_fields[] = {
	{"max_users", ADMIN_NUMBER, "Users; 0 means unlimited", ADMIN_OPTIONAL, 0, LIMIT_MAX},
	{"daily_recipients", ADMIN_NUMBER, "Outside recipients a day; 0 means unlimited",
		ADMIN_OPTIONAL, 0, LIMIT_MAX},
	{"cap_bytes", ADMIN_NUMBER, "The largest mailbox that it may grant; 0 means no cap",
		ADMIN_OPTIONAL, 0, QUOTA_UNLIMITED},
	{"cap_count", ADMIN_NUMBER, "The same in messages", ADMIN_OPTIONAL, 0, QUOTA_UNLIMITED},
	{"route", ADMIN_TEXT, "A route of outbound.routes_file for its mail; empty for none",
		ADMIN_OPTIONAL, 0, 255},
	{0},
};
static const struct admin_field purge_fields[] = {
	{"preview", ADMIN_BOOL, "Only list the steps", ADMIN_OPTIONAL},
	{"after", ADMIN_TEXT, "The `next` of the previous response", ADMIN_OPTIONAL, 1, 16},
	{0},
};
static const struct admin_field purged_fields[] = {
	{"steps", ADMIN_TEXTS, "What is done, a sentence each; only in the first response"},
	{"next", ADMIN_TEXT, "Repeat the request with this as `after`; null when it is finished",
		ADMIN_NULLABLE},
	{0},
};

static const struct admin_field sign_in_fields[] = {
	{"password_first", ADMIN_BOOL,
		"Whether there are tenants, whose administrators use passwords"},
	{0}};

/* ---- Showing ---- */

struct shown {
	const struct admin_context *context;
	struct slice name;
	struct tenant row;
	uint64_t users, bytes, sent;
	struct slice *administrators;
	size_t administrator_count;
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
	json_t *administrators = json_array();
	for (size_t i = 0; i < tenant->administrator_count; i++)
		json_array_append_new(administrators, admin_json_text(tenant->administrators[i]));
	return json_pack("{s:o, s:o, s:b, s:I, s:I, s:o, s:I, s:I, s:o, s:o, s:o, s:o}", "name",
		admin_json_text(tenant->name), "domains", domains, "suspended",
		tenant->row.is_suspended, "users", (json_int_t)tenant->users, "max_users",
		(json_int_t)tenant->row.max_users, "bytes",
		usage_is_wanted() ? json_integer((json_int_t)tenant->bytes) : json_null(),
		"sent_today", (json_int_t)tenant->sent, "daily_recipients",
		(json_int_t)tenant->row.daily_recipients, "quota_cap",
		admin_quota_json(
			(struct quota_limits){tenant->row.cap_bytes, tenant->row.cap_count}),
		"route", tenant->row.route.len ? admin_json_text(tenant->row.route) : json_null(),
		"administrators", administrators, "problems", problems);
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

/* Appends the named tenants to the list, and skips the names that do not exist. */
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
		TRY(tenant_administrators(op, request->context->accounts, &tenants[found].row,
			&tenants[found].administrators, &tenants[found].administrator_count));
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

static struct error *get_sign_in(struct admin_request *request)
{
	struct slice *names;
	size_t count;
	TRY(tenant_list(&request->op, request->context->accounts, &(struct list_part){.limit = 1},
		&names, &count));
	request->answer = json_pack("{s:b}", "password_first", count > 0);
	return NULL;
}

/* ---- Suspension ---- */

static struct error *end_sessions(
	struct admin_request *request, struct slice domains, bool with_delegates)
{
	struct list_part part = {.domains = domains, .limit = USERS_PAGE};
	do {
		struct user_info *users;
		size_t count;
		part.after = part.last;
		TRY(user_list(&request->op, request->context->accounts, &part, &users, &count));
		for (size_t i = 0; i < count; i++) {
			const struct lifecycle life = admin_lifecycle_of(request, &users[i]);
			TRY(with_delegates ? lifecycle_end_shared_sessions(&request->op, &life)
					   : admin_end_sessions(request, users[i].account));
		}
	} while (part.has_more);
	return NULL;
}

/* Updates the sessions and the queued mail of these domains after their suspension has begun or
 * ended. */
static struct error *follow_suspension(
	struct admin_request *request, struct uuid tenant, struct slice domains, bool is_suspended)
{
	struct op *op = &request->op;
	struct error *err = is_suspended ? end_sessions(request, domains, false) : NULL;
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

/* Normalises the request's domains into a set, so that an invalid domain is found before any
 * change. */
static struct error *check_domains(
	struct admin_request *request, struct slice tenant, struct buf *set)
{
	struct op *op = &request->op;
	const json_t *given = json_object_get(request->body, "domains");
	for (size_t i = 0; i < json_array_size(given); i++) {
		struct slice name, owner;
		const char *text = json_string_value(json_array_get(given, i));
		struct error *err = domain_normalise(op, slice_from_cstr(text), &name);
		if (err)
			return op_fail(op, err->kind, "\"%s\": %s", text, err->message);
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

static bool is_domain_of(struct op *op, const char *name, struct slice domain)
{
	struct slice normalised;
	return name && !domain_normalise(op, domain_of_name(slice_from_cstr(name)), &normalised) &&
	       slice_equal(normalised, domain);
}

/* Describes how an existing domain is in use, such as "has users". *ret_use is NULL if the domain
 * has no addresses. */
static struct error *find_use(
	struct op *op, struct accounts *accounts, struct slice domain, const char **ret_use)
{
	struct user_info *users;
	struct alias_info *aliases;
	struct domain_rewriting rewriting;
	size_t user_count, alias_count;
	TRY(user_list(op, accounts, &(struct list_part){.domain = domain, .limit = 1}, &users,
		&user_count));
	TRY(alias_list(op, accounts, &(struct list_part){.domain = domain, .limit = 1}, &aliases,
		&alias_count));
	TRY(domain_get_rewriting(op, accounts, domain, &rewriting));
	const struct error *aliased = domain_must_have_no_alias(op, accounts, domain);
	if (aliased && aliased->kind != ERR_INVALID)
		return op_error_copy(op, aliased);

	*ret_use = user_count                ? "has users"
		   : alias_count             ? "has aliases"
		   : rewriting.pattern_count ? "has patterns"
		   : rewriting.alias_of.len  ? "is an alias of another domain"
		   : aliased                 ? "has a domain alias"
					     : NULL;
	return NULL;
}

/* Explains what the operator would lose by giving the domain to a tenant. *ret_reason is NULL if
 * nothing would be lost. */
static struct error *find_take_over(
	struct admin_request *request, struct slice domain, const char **ret_reason)
{
	struct op *op = &request->op;
	struct accounts *accounts = request->context->accounts;
	struct domain_info info = {0};
	*ret_reason = NULL;
	struct error *err = domain_get(op, accounts, domain, &info);
	if (err ? err->kind != ERR_NOT_FOUND : info.tenant.len > 0)
		return err;

	if (is_domain_of(op, net_server_name(), domain))
		*ret_reason = "is the server's name";
	else if (is_domain_of(op, account_config.operator_address, domain))
		*ret_reason = "is the domain of server.operator";
	else if (!err)
		TRY(find_use(op, accounts, domain, ret_reason));
	return NULL;
}

/* Taking a domain over must be explicit, because a sign-up form sends this request with whatever
 * domain the customer has typed. */
static struct error *guard_take_over(struct admin_request *request, struct slice domains)
{
	struct op *op = &request->op;
	if (json_is_true(json_object_get(request->body, "take_over")))
		return NULL;
	for (struct slice domain; domain_set_next(&domains, &domain);) {
		const char *reason;
		TRY(find_take_over(request, domain, &reason));
		if (reason)
			return op_fail(op, ERR_EXISTS,
				SLICE_FMT
				" %s; to give it to the tenant nevertheless, add --take-over",
				SLICE_ARG(domain), reason);
	}
	return NULL;
}

/* Closes the domain's sessions after a transfer, because a delegate's right is checked only at the
 * login, and does not reach into another tenant. */
static struct error *follow_transfer(struct admin_request *request, struct slice domain)
{
	struct error *err = end_sessions(request, domain, true);
	if (!err)
		return NULL;
	return op_fail(&request->op, ERR_UNCERTAIN,
		"the domain has changed hands; repeat the request to close its sessions: %s",
		error_chain(&request->op.arena, err));
}

static void add_warning(struct admin_request *request, const char *text)
{
	request->warning =
		request->warning ? arena_printf(&request->op.arena, "%s %s", request->warning, text)
				 : text;
}

/* This step precedes the transfer, because after the transfer a repeated request no longer knows
 * the former tenant. */
static struct error *end_former_access(
	struct admin_request *request, struct slice tenant, struct slice domain)
{
	struct op *op = &request->op;
	const struct lifecycle model = admin_lifecycle_of(request, &(struct user_info){0});
	bool is_passed_on;
	size_t users;
	TRY(domain_was_another_tenants(op, model.accounts, tenant, domain, &is_passed_on));
	if (!is_passed_on || json_is_true(json_object_get(request->body, "keep_access")))
		return NULL;

	struct ended_links links = {0};
	struct error *err = lifecycle_lock_domain_down(op, &model, domain, &users);
	if (!err)
		err = domain_end_outside_links(op, model.accounts, domain, &links);
	if (err)
		return op_fail(op, ERR_UNCERTAIN,
			"the users of " SLICE_FMT
			" are locked down only in part; repeat the request: %s",
			SLICE_ARG(domain), error_chain(&op->arena, err));
	add_warning(request,
		arena_printf(&op->arena,
			SLICE_FMT
			" was another tenant's, so its expiry rules are removed and its users are "
			"locked down (users: %zu). Each needs a new password and `holdfastctl user "
			"enable`. "
			"Review its aliases and its drop list.",
			SLICE_ARG(domain), users));
	if (ldap_base_of(model.accounts, domain))
		add_warning(request,
			"Passwords in LDAP still work for an entry that has never logged in, and "
			"for "
			"a user who is enabled again; change or remove the domain's entries now.");
	if (links.count)
		add_warning(request,
			"Its aliases and patterns no longer lead to other domains; the log event "
			"tenant-link-ended has the command that brings each back.");
	return NULL;
}

static struct error *give_domain(
	struct admin_request *request, struct slice tenant, struct slice domain)
{
	struct accounts *accounts = request->context->accounts;
	const bool is_elsewhere = json_is_true(json_object_get(request->body, "elsewhere"));
	/* A domain whose MX records may lead to another server is added as hosted elsewhere.
	 * Otherwise the tenant would get the mail that other tenants send to a domain that it only
	 * claims. */
	const char *doubt = NULL;
	if (!is_elsewhere)
		TRY(admin_domain_may_be_elsewhere(request, domain, &doubt));
	struct error *err =
		admin_add_domain(request, domain, is_elsewhere || doubt, &(struct domain_info){0});
	if (err && err->kind != ERR_EXISTS)
		return err;
	if (!err && doubt)
		add_warning(request,
			arena_printf(&request->op.arena,
				SLICE_FMT " is marked as hosted elsewhere. %s Once its mail "
					  "arrives here, run "
					  "`holdfastctl domain hosted " SLICE_FMT " here`.",
				SLICE_ARG(domain), doubt, SLICE_ARG(domain)));
	if (!err)
		return tenant_add_domain(&request->op, accounts, tenant, domain);

	/* A domain that the tenant already has is not marked as hosted elsewhere, because its mail
	 * may already have been switched to this server. */
	struct domain_info before;
	TRY(domain_get(&request->op, accounts, domain, &before));
	if (is_elsewhere && !before.tenant.len)
		TRY(domain_set_elsewhere(&request->op, accounts, domain, true));
	else if (!before.is_elsewhere && (is_elsewhere || (doubt && !before.tenant.len)))
		add_warning(request,
			arena_printf(&request->op.arena,
				"%s%s" SLICE_FMT
				" stays hosted here; `holdfastctl domain hosted` changes that.",
				doubt ? doubt : "", doubt ? " " : "", SLICE_ARG(domain)));
	TRY(end_former_access(request, tenant, domain));
	TRY(tenant_add_domain(&request->op, accounts, tenant, domain));

	/* Only a request with "take_over" can be a transfer, or the repetition of a transfer. */
	const bool may_transfer = json_is_true(json_object_get(request->body, "take_over"));
	return may_transfer ? follow_transfer(request, domain) : NULL;
}

static struct error *post_tenant(struct admin_request *request)
{
	struct op *op = &request->op;
	const struct slice name = admin_text_field(request, "name");
	struct buf domains = buf_in(&op->arena);
	struct tenant before = {0};
	TRY(check_domains(request, name, &domains));
	TRY(guard_take_over(request, buf_as_slice(&domains)));

	struct error *err = tenant_read(op, request->context->accounts, name, &before);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	/* If a removed tenant had this name, its tokens are revoked, because some may have survived
	 * the removal. */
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
	/* The tokens and links are removed first, because a repeated request no longer finds the
	 * domain in the tenant. */
	struct ended_links links = {0};
	if (domain_set_has(tenant.domains, domain)) {
		TRY(admin_revoke_tokens(request, domain, SLICE_NONE));
		TRY(tenant_end_links(
			op, request->context->accounts, NAME(request), domain, &links));
	}

	struct error *err =
		tenant_release_domain(op, request->context->accounts, NAME(request), domain);
	/* The sessions are also closed if the domain has no tenant any more, because an interrupted
	 * release may have done everything else. */
	struct slice owner = SLICE_NONE;
	if (err && err->kind == ERR_NOT_FOUND)
		TRY(tenant_of(op, request->context->accounts, domain, &owner));
	if (!err || (err->kind == ERR_NOT_FOUND && !owner.len))
		TRY(follow_transfer(request, domain));
	TRY(err);

	admin_answer_ended_links(request, &links);
	request->warning = features_allow(FEATURE_LEVEL_9)
				   ? "the users keep their passwords, forwards and expiry rules "
				     "until the domain goes to another tenant"
				   : "the users keep their passwords, app passwords, tokens, "
				     "forwards and Sieve scripts "
				     "until `holdfastctl user lockdown ADDRESS`; expiry rules go "
				     "on deleting mail until "
				     "`holdfastctl retention remove SCOPE FOLDER`, and "
				     "`holdfastctl retention list` "
				     "shows them";
	return NULL;
}

static struct tenant_lifecycle lifecycle_of(struct admin_request *request)
{
	return (struct tenant_lifecycle){NAME(request),
		admin_lifecycle_of(request, &(struct user_info){0}),
		admin_domain_lifecycle(request, SLICE_NONE)};
}

static struct error *delete_tenant(struct admin_request *request)
{
	const struct tenant_lifecycle life = lifecycle_of(request);
	return lifecycle_remove_tenant(&request->op, &life);
}

static struct error *purge_tenant(struct admin_request *request)
{
	const struct tenant_lifecycle life = lifecycle_of(request);
	struct procedure procedure = {json_is_true(json_object_get(request->body, "preview"))};
	bool has_more = false;
	struct error *err = admin_text_field(request, "after").len
				    ? NULL
				    : lifecycle_plan_tenant_purge(&request->op, &life, &procedure);
	/* If the tenant's record is gone, the last step is repeated, because an earlier request may
	 * have been interrupted just after it deleted the record. */
	if (err && err->kind == ERR_NOT_FOUND && !procedure.is_preview)
		return lifecycle_remove_tenant(&request->op, &life);
	TRY(err);
	if (!procedure.is_preview)
		TRY(lifecycle_purge_tenant(&request->op, &life, &has_more));

	json_t *steps = json_array();
	for (size_t i = 0; i < procedure.step_count; i++)
		json_array_append_new(steps, admin_json_text(slice_from_cstr(procedure.steps[i])));
	request->answer =
		json_pack("{s:o, s:s?}", "steps", steps, "next", has_more ? "rest" : NULL);
	return NULL;
}

static struct error *check_route(struct op *op, struct slice name)
{
	struct routes routes;
	const char *setting;
	TRY(routes_load(op, &routes, &setting));
	if (routes_named(&routes, name))
		return NULL;
	return op_fail(op, ERR_INVALID, "outbound.routes_file has no route \"" SLICE_FMT "\"",
		SLICE_ARG(name));
}

/* NULL if the body does not have the field. */
static const uint64_t *number_given(struct admin_request *request, const char *name)
{
	uint64_t *number = ARENA_NEW(&request->op.arena, uint64_t);
	*number = admin_number_field(request, name);
	return json_object_get(request->body, name) ? number : NULL;
}

static struct error *put_limits(struct admin_request *request)
{
	const struct slice route = admin_text_field(request, "route");
	const struct tenant_terms terms = {.max_users = number_given(request, "max_users"),
		.daily_recipients = number_given(request, "daily_recipients"),
		.cap_bytes = number_given(request, "cap_bytes"),
		.cap_count = number_given(request, "cap_count"),
		.route = json_object_get(request->body, "route") ? &route : NULL};
	if (route.len)
		TRY(check_route(&request->op, route));
	return tenant_set_terms(&request->op, request->context->accounts, NAME(request), terms);
}

static struct error *set_administrator(struct admin_request *request)
{
	struct accounts *accounts = request->context->accounts;
	struct user_info user;
	TRY(user_get(&request->op, accounts, request->parts[4], &user));
	return tenant_set_administrator(
		&request->op, accounts, NAME(request), &user, strcmp(request->method, "PUT") == 0);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/sign-in", ADMIN_OPEN, ADMIN_SCOPE_IS_OWN, 200, get_sign_in, "Says which way to sign in the console offers first", NULL, NULL, sign_in_fields},
	{"GET", "v1/tenants", ADMIN_READ, ADMIN_TENANT, 200, list_tenants, "Lists the tenants with their use and their problems", list_query, NULL, tenants_fields, NULL, true},
	{"POST", "v1/tenants", ADMIN_ADMIN, ADMIN_SERVER, 204, post_tenant, "Adds a tenant, or gives further domains to one", NULL, new_tenant_fields, .waits_for_dns = true},
	{"GET", "v1/tenants/{tenant}", ADMIN_READ, ADMIN_TENANT, 200, get_tenant, "Shows a tenant", NULL, NULL, tenant_fields},
	{"DELETE", "v1/tenants/{tenant}", ADMIN_ADMIN, ADMIN_SERVER, 204, delete_tenant, "Removes a tenant that has no domains, and its tokens"},
	{"DELETE", "v1/tenants/{tenant}/domains/{domain}", ADMIN_ADMIN, ADMIN_SERVER, 204, release_domain, "Gives a domain back to the operator, revokes the domain's tokens, and ends its links with the tenant", NULL, NULL, admin_ended_links_fields},
	{"POST", "v1/tenants/{tenant}/purge", ADMIN_ADMIN, ADMIN_SERVER, 200, purge_tenant, "Removes a tenant with all its users, mail, aliases and domains", NULL, purge_fields, purged_fields},
	{"PUT", "v1/tenants/{tenant}/administrators/{address}", ADMIN_ADMIN, ADMIN_SERVER, 204, set_administrator, "Lets a user of a tenant sign in to the console for that tenant"},
	{"DELETE", "v1/tenants/{tenant}/administrators/{address}", ADMIN_ADMIN, ADMIN_SERVER, 204, set_administrator, "Ends a user's right to administer a tenant"},
	{"PUT", "v1/tenants/{tenant}/limits", ADMIN_ADMIN, ADMIN_SERVER, 204, put_limits, "Changes the given limits of a tenant", NULL, limit_fields},
	{"POST", "v1/tenants/{tenant}/suspend", ADMIN_ADMIN, ADMIN_SERVER, 204, set_suspended, "Stops a tenant's logins and holds its outgoing mail"},
	{"POST", "v1/tenants/{tenant}/resume", ADMIN_ADMIN, ADMIN_SERVER, 204, set_suspended, "Ends a suspension, and sends the mail that it has held"},
};
/* clang-format on */
const struct admin_routes admin_tenant_routes = ADMIN_ROUTES(routes);
