/* The routes for domains. */

#include "admin/admin_login.h"
#include "admin/admin_private.h"
#include "admin/users/admin_lifecycle.h"
#include "base/log.h"
#include "mta/mailauth/keys.h"
#include "users/auth/admin_token.h"
#include "users/directory/tenants/tenants.h"

/* The domain's name in paths such as "v1/domains/{domain}". */
#define NAME(request) ((request)->parts[2])

static const struct admin_field domain_fields[] = {
	{"name", ADMIN_TEXT, "The domain"},
	{"quota", ADMIN_OBJECT, "Default quota of each account in the domain",
		.fields = admin_quota_fields},
	{"tenant", ADMIN_TEXT, "Its tenant, if it has one", ADMIN_OPTIONAL},
	{"elsewhere", ADMIN_BOOL, "True if it is hosted elsewhere", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field domains_fields[] = {
	{"domains", ADMIN_LIST, "Sorted by name", .fields = domain_fields}, {0}};
static const struct admin_field new_domain_fields[] = {
	{"name", ADMIN_TEXT, "The domain", 0, 1, 255},
	{"elsewhere", ADMIN_BOOL, "Marks it as hosted elsewhere", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field domains_query[] = {
	{"contains", ADMIN_TEXT, "Only domains that contain this text", ADMIN_OPTIONAL, 1, 255},
	{0},
};
static const char *const hostings[] = {"here", "elsewhere", NULL};
static const struct admin_field hosted_fields[] = {
	{"hosted", ADMIN_TEXT, "Where the domain's mail is hosted", .choices = hostings}, {0}};

static json_t *domain_json(const struct domain_info *domain)
{
	return json_pack("{s:o, s:o, s:o*, s:o*}", "name", admin_json_text(domain->name), "quota",
		admin_quota_json(domain->quota), "tenant",
		domain->tenant.len ? admin_json_text(domain->tenant) : NULL, "elsewhere",
		domain->is_elsewhere ? json_true() : NULL);
}

struct error *admin_domains(struct admin_request *request, struct slice only,
	struct admin_page *page, struct domain_info **ret_domains, size_t *ret_count)
{
	struct op *op = &request->op;
	struct accounts *accounts = request->context->accounts;
	struct list_part part = admin_list_part(request, page);
	if (only.len) {
		*ret_domains = ARENA_NEW(&op->arena, struct domain_info);
		*ret_count = 1;
		return domain_get(op, accounts, only, *ret_domains);
	}
	TRY(domain_list(op, accounts, &part, ret_domains, ret_count));
	page->has_more = part.has_more;
	return NULL;
}

static struct error *list_domains(struct admin_request *request)
{
	struct domain_info *domains;
	size_t count;
	struct admin_page page = admin_page_begin(request);
	struct error *err = admin_domains(request, SLICE_NONE, &page, &domains, &count);
	for (size_t i = 0; !err && i < count; i++)
		if (admin_page_wants(&page, domains[i].name))
			admin_page_add(&page, domains[i].name, domain_json(&domains[i]));
	admin_page_end(request, &page, "domains");
	return err;
}

static struct error *get_domain(struct admin_request *request)
{
	struct domain_info domain;
	TRY(domain_get(&request->op, request->context->accounts, NAME(request), &domain));
	request->answer = domain_json(&domain);
	return NULL;
}

struct error *admin_revoke_tokens(
	struct admin_request *request, struct slice domain, struct slice tenant)
{
	struct admin_token_info *infos;
	size_t count;
	struct admin_tokens *tokens = request->tokens;
	TRY(admin_token_list(&request->op, tokens, &infos, &count));
	for (size_t i = 0; i < count; i++) {
		if (!(domain.len && slice_equal(infos[i].token.domain, domain)) &&
			!(tenant.len && slice_equal(infos[i].token.tenant, tenant)))
			continue;
		struct error *err = admin_token_revoke(&request->op, tokens, infos[i].id);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

/* The domain exists by now, so a failure is only a warning. */
static void add_first_key(struct admin_request *request, struct slice domain)
{
	struct dkim_key_info key;
	struct dkim_new_key wanted = {.bits = (unsigned)dkim_new_domain_bits};
	struct error *err =
		dkim_keys_add(&request->op, request->context->signer, domain, &wanted, &key);
	if (!err)
		return;
	log_error(&request->op, "admin-failed", FIELD_ERROR(&request->op, err));
	request->warning = "the domain has no DKIM key yet; run `holdfastctl dkim generate`";
}

struct error *admin_add_domain(struct admin_request *request, struct slice name, bool is_elsewhere,
	struct domain_info *ret_domain)
{
	struct domain_info domain;
	struct slice folded;
	TRY(domain_normalise(&request->op, name, &folded));
	const struct domain_lifecycle life = admin_domain_lifecycle(request, folded);
	TRY(lifecycle_prepare_domain(&request->op, &life));
	TRY(domain_add(&request->op, request->context->accounts, name, is_elsewhere));
	TRY(admin_read_back(
		&request->op, domain_get(&request->op, request->context->accounts, name, &domain)));
	if (dkim_new_domains_get_key)
		add_first_key(request, domain.name);
	*ret_domain = domain;
	return NULL;
}

static struct error *post_domain(struct admin_request *request)
{
	struct domain_info domain;
	TRY(admin_add_domain(request, admin_text_field(request, "name"),
		json_is_true(json_object_get(request->body, "elsewhere")), &domain));
	admin_made(request, "/v1/domains/", domain.name);
	request->answer = domain_json(&domain);
	return NULL;
}

static struct error *delete_domain(struct admin_request *request)
{
	struct slice name;
	TRY(domain_normalise(&request->op, NAME(request), &name));
	struct ended_links links = {0};
	struct domain_lifecycle life = admin_domain_lifecycle(request, name);
	life.links = &links;
	TRY(lifecycle_remove_domain(&request->op, &life));
	admin_answer_ended_links(request, &links);
	return NULL;
}

static struct error *put_domain_quota(struct admin_request *request)
{
	TRY(domain_set_quota(&request->op, request->context->accounts, NAME(request),
		admin_quota_given(request)));
	admin_quota_changed(request, NAME(request));
	return NULL;
}

static struct error *put_domain_hosted(struct admin_request *request)
{
	return domain_set_elsewhere(&request->op, request->context->accounts, NAME(request),
		slice_equal(admin_text_field(request, "hosted"), SLICE("elsewhere")));
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/domains", ADMIN_READ, ADMIN_SCOPE_IS_OWN, 200, list_domains, "Lists the local domains", domains_query, NULL, domains_fields, NULL, true},
	{"POST", "v1/domains", ADMIN_ADMIN, ADMIN_SERVER, 201, post_domain, "Adds a domain", NULL, new_domain_fields, domain_fields},
	{"GET", "v1/domains/{domain}", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_domain, "Shows a domain", NULL, NULL, domain_fields},
	{"DELETE", "v1/domains/{domain}", ADMIN_ADMIN, ADMIN_SERVER, 204, delete_domain, "Removes a domain that has no users and no aliases", NULL, NULL, admin_ended_links_fields},
	{"PUT", "v1/domains/{domain}/quota", ADMIN_ADMIN, ADMIN_SERVER, 204, put_domain_quota, "Sets the domain's default quota", NULL, admin_quota_fields},
	{"PUT", "v1/domains/{domain}/hosted", ADMIN_ADMIN, ADMIN_SERVER, 204, put_domain_hosted, "Marks a domain as hosted here or elsewhere", NULL, hosted_fields},
};
/* clang-format on */
const struct admin_routes admin_domain_routes = ADMIN_ROUTES(routes);
